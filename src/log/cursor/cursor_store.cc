#include "log/cursor/cursor_store.h"

#include <algorithm>
#include <utility>

#include "base/half_done.h"
#include "base/try.h"
#include "format/cursor_keys.h"
#include "meta/iterators.h"
#include "meta/record_update.h"

namespace lakestream {
namespace {

constexpr int kMaxCursorAttempts = 10;
constexpr Duration kCursorBackoff = std::chrono::milliseconds(10);
constexpr int kCursorsPerPage = 16;  // a record can be megabytes

}  // namespace

/// The tries of one change to a cursor record. Remembers whether any of them has an unknown outcome.
class CursorStore::Attempts {
 public:
  Attempts(CursorStore& store, OpContext context, LogId log, std::string name)
      : store_(store), context_(std::move(context)), log_(log), name_(std::move(name)), key_(CursorKey(log, name_)) {}

  const std::string& key() const { return key_; }

  Task<Result<ReadAnswer>> Read() { return store_.meta_.Get(context_, Partition::OfLog(log_), key_); }

  /// Replaces the record at `version`, or creates it. Returns the new version, or nothing if the caller must read the
  /// record and decide again.
  Task<Result<std::optional<std::int64_t>>> Write(Buffer value, std::optional<std::int64_t> version) {
    LS_CO_ASSIGN(const LeaseUse lease, co_await store_.leases_.Acquire(context_, log_));
    const Partition partition = Partition::OfLog(log_);
    const WriteGuard guard(lease.session());
    Task<Result<WriteAnswer>> write =
        WriteIfUnchanged(store_.meta_, context_, partition, key_, std::move(value), version, guard);
    Result<WriteAnswer> written = Unavailable("the write lease was lost");
    if (lease.Usable()) {
      written = co_await write;
      if (written.ok()) co_return std::optional<std::int64_t>(written->version);
      switch (written.status().code()) {
        case StatusCode::kAlreadyExists:
        case StatusCode::kPreconditionFailed: break;
        // The session has ended. If the log is fenced too, the next Acquire reports it.
        case StatusCode::kFenced: lease.Invalidate(); break;
        case StatusCode::kIndeterminate: in_doubt_.push_back(lease); break;
        default: co_return written.status();
      }
    }
    if (++failed_ == kMaxCursorAttempts) {
      co_return Unavailable("the cursor could not be written").With("last_error", written.status().ToString());
    }
    const Duration limit = kCursorBackoff * (1 << std::min(failed_ - 1, 5));
    const Duration backoff(store_.runtime_.random.Below(static_cast<std::uint64_t>(limit.count())));
    LS_CO_TRY(co_await SleepFor(store_.runtime_, context_, backoff));
    co_return std::optional<std::int64_t>();
  }

  /// What to report when the change ends with `why`. Success needs no such care: it changed the record's version, so
  /// no earlier try can still land.
  Status Fail(const Status& why) const {
    for (const LeaseUse& lease : in_doubt_) lease.KeepForUnknownChange();
    return (in_doubt_.empty() ? why : HalfDone(why)).With("cursor", name_);
  }

 private:
  CursorStore& store_;
  const OpContext context_;
  const LogId log_;
  const std::string name_;
  const std::string key_;
  int failed_ = 0;
  std::vector<LeaseUse> in_doubt_;  ///< the leases of tries that may still land
};

Task<Result<Buffer>> CursorStore::Encode(std::string holder, std::shared_ptr<const CursorState> state) {
  if (!state) co_return EncodeCursorRecord("", CursorState());
  if (state->individual.empty()) co_return EncodeCursorRecord(holder, *state);
  // Compressing a large bitmap would hold up an engine thread.
  Task<Result<Buffer>> encode = RunBlocking(runtime_, [holder, state] { return EncodeCursorRecord(holder, *state); });
  co_return co_await encode;
}

Task<Result<ClaimedCursor>> CursorStore::Claim(OpContext context, LogId log, std::string name,
                                               std::optional<Offset> create_at) {
  LS_CO_TRY(CheckCursorName(name));
  Attempts attempts(*this, std::move(context), log, name);
  const std::string holder = runtime_.random.Uuid();
  while (true) {
    const Result<ReadAnswer> found = co_await attempts.Read();
    if (!found.ok()) co_return attempts.Fail(found.status());
    Result<CursorRecord> record = CursorRecord();
    std::optional<std::int64_t> version;
    if (*found) {
      record = DecodeCursorRecord((*found)->value.span(), attempts.key());
      if (!record.ok()) co_return attempts.Fail(record.status());
      version = (*found)->version;
    }
    if (record->holder.empty()) {
      if (!create_at) co_return attempts.Fail(NotFound("cursor does not exist").With("log", log.value()));
      record->state.mark_delete = *create_at;
    }
    const auto state = std::make_shared<CursorState>(std::move(record->state));
    const Result<Buffer> value = co_await Encode(holder, state);
    if (!value.ok()) co_return attempts.Fail(value.status());
    const Result<std::optional<std::int64_t>> written = co_await attempts.Write(*value, version);
    if (!written.ok()) co_return attempts.Fail(written.status());
    if (!*written) continue;
    ClaimedCursor claimed{CursorClaim{log, std::move(name), holder, **written}, std::move(*state)};
    co_return claimed;
  }
}

Task<Status> CursorStore::Save(OpContext context, CursorClaim* claim, std::shared_ptr<const CursorState> state) {
  Attempts attempts(*this, std::move(context), claim->log, claim->name);
  const Result<Buffer> value = co_await Encode(claim->holder, state);
  if (!value.ok()) co_return attempts.Fail(value.status());
  while (true) {
    const Result<std::optional<std::int64_t>> written = co_await attempts.Write(*value, claim->version);
    if (!written.ok()) co_return attempts.Fail(written.status());
    if (*written) {
      claim->version = **written;
      co_return OkStatus();
    }
    const Result<ReadAnswer> found = co_await attempts.Read();
    if (!found.ok()) co_return attempts.Fail(found.status());
    Result<CursorRecord> record = CursorRecord();
    if (*found) record = DecodeCursorRecord((*found)->value.span(), attempts.key());
    if (!record.ok()) co_return attempts.Fail(record.status());
    if (record->holder.empty() && !state) co_return OkStatus();
    if (record->holder.empty()) co_return attempts.Fail(Fenced("cursor was deleted"));
    if (record->holder != claim->holder) co_return attempts.Fail(Fenced("cursor was opened by another holder"));
    // Still ours: if the version changed, that was an earlier write of ours whose response was lost.
    claim->version = (*found)->version;
  }
}

Task<Status> CursorStore::Delete(OpContext context, LogId log, std::string name) {
  LS_CO_TRY(CheckCursorName(name));
  Attempts attempts(*this, std::move(context), log, std::move(name));
  LS_CO_ASSIGN(const Buffer tombstone, co_await Encode("", nullptr));
  while (true) {
    const Result<ReadAnswer> found = co_await attempts.Read();
    if (!found.ok()) co_return attempts.Fail(found.status());
    // Otherwise a new tombstone stops an earlier claim with an unknown outcome, which would bring the cursor back.
    const bool absent = !*found || (*found)->value == tombstone;
    if (absent && meta_.capabilities().definite_answers) co_return OkStatus();
    std::optional<std::int64_t> version;
    if (*found) version = (*found)->version;
    const Result<std::optional<std::int64_t>> written = co_await attempts.Write(tombstone, version);
    if (absent && written.status().code() == StatusCode::kFenced) co_return OkStatus();  // the log is deleted
    if (!written.ok()) co_return attempts.Fail(written.status());
    if (*written) co_return OkStatus();
  }
}

Task<Result<std::vector<ListedCursor>>> CursorStore::List(OpContext context, LogId log) {
  const KeyBounds keys = CursorKeys(log);
  const KeyRange range{Partition::OfLog(log), keys.first, keys.end};
  std::vector<ListedCursor> cursors;
  LS_CO_FOR_EACH(const MetadataRecord& stored, IterateRecords(meta_, context, range, kCursorsPerPage)) {
    LS_CO_ASSIGN(CursorRecord record, DecodeCursorRecord(stored.value.span(), stored.key));
    if (record.holder.empty()) continue;
    cursors.push_back(ListedCursor{stored.key.substr(keys.first.size()), record.state.mark_delete,
                                   record.state.individual.Count(), std::move(record.state.properties)});
  }
  co_return cursors;
}

}  // namespace lakestream
