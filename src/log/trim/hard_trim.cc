#include "log/trim/hard_trim.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/half_done.h"
#include "base/invariant.h"
#include "base/logging.h"
#include "base/try.h"
#include "format/collection_records.h"
#include "format/entry_index.h"
#include "format/file_index.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/collectable.h"
#include "log/fields/stored_offsets.h"
#include "log/holds/pin_checker.h"
#include "model/read_plan.h"
#include "model/trim.h"
#include "runtime/backoff.h"

namespace lakestream {

namespace {

constexpr int kRecordsPerPage = 1000;
/// What was not done, or may not have been, is tried so often, with pauses that double from the first one.
constexpr int kMaxAttempts = 6;
constexpr Backoff kDeleteBackoff{std::chrono::milliseconds(20), std::chrono::seconds(1)};

bool WorthRepeating(StatusCode code) {
  return code == StatusCode::kUnavailable || code == StatusCode::kIndeterminate;
}

/// The compacted files that an index record names.
Result<FileIndex> FilesOf(const MetadataRecord& record) {
  LS_ASSIGN(const EntryIndexValue index, DecodeEntryIndex(record.value.span(), record.key));
  if (index.file_type != FileType::kParquet) return FileIndex();
  return FileIndexOf(index, record.key);
}

std::int64_t PayloadBytesOf(const MetadataRecord& record) {
  const Result<EntryIndexValue> index = DecodeEntryIndex(record.value.span(), record.key);
  return index.ok() ? index->entry_size_bytes : 0;
}

bool NamesFiles(const MetadataRecord& record) {
  const Result<FileIndex> files = FilesOf(record);
  return files.ok() && !files->files.empty();
}

class Trimmer {
 public:
  Trimmer(Runtime& runtime, MetadataStore& meta, ObjectStore& compacted, LogHomes& homes, LogId log)
      : runtime_(runtime), meta_(meta), compacted_(compacted), homes_(homes), log_(log), pins_(meta) {}

  Task<Result<HardTrimOutcome>> Run(OpContext context, LeaseUse lease, Offset through) {
    Task<Status> remove = RemoveAll(std::move(context), lease, through);
    const Status removed = co_await remove;
    if (removed.ok()) co_return outcome_;
    if (unknown_) lease.KeepForUnknownChange();
    co_return begun_ || unknown_ ? HalfDone(removed) : removed;
  }

 private:
  Task<Status> RemoveAll(OpContext context, LeaseUse lease, Offset through) {
    Task<Result<Offset>> look = Limit(context, through);
    LS_CO_ASSIGN(outcome_.limit, co_await look);
    while (true) {
      Task<Result<std::vector<MetadataRecord>>> next = NextRecords(context, outcome_.limit);
      LS_CO_ASSIGN(std::vector<MetadataRecord> records, co_await next);
      Task<Status> leave = LeaveWhatIsHeld(context, &records);
      LS_CO_TRY(co_await leave);
      if (records.empty()) co_return refused_;
      Task<Status> remove = Remove(context, lease, records);
      LS_CO_TRY(co_await remove);
    }
  }

  Task<Result<Offset>> Limit(OpContext context, Offset through) {
    LS_CO_ASSIGN(const LogFields fields, co_await ReadCheckedOffsets(meta_, std::move(context), log_));
    // The offsets of a fenced log are not checked.
    if (fields.fenced()) co_return Fenced("the log is being deleted").With("log", log_.value());
    LS_CO_ASSIGN(const Offset marker, fields.trim_marker());
    std::optional<Offset> last_start;
    if (fields.stored(LastIndexKey)) {
      LS_CO_ASSIGN(const StoredIndex last, fields.last());
      LS_CO_ASSIGN(const model::IndexSpan span, model::SpanOf(last.key, last.index));
      last_start = span.start;
    }
    marker_ = marker;
    last_start_ = last_start.value_or(Offset(0));
    co_return model::HardTrimLimit(through, marker, last_start);
  }

  /// The first ones of those that end at or below the limit; what was removed before is not among them.
  Task<Result<std::vector<MetadataRecord>>> NextRecords(OpContext context, Offset limit) {
    KeyRange range;
    range.partition = Partition::OfLog(log_);
    range.from = FirstIndexKey(log_);
    range.to = IndexKeyCeilingOf(log_, limit);
    std::optional<std::string> cursor = "";
    std::vector<MetadataRecord> records;
    while (cursor && records.empty()) {
      LS_CO_ASSIGN(ScanPage page, co_await meta_.Scan(context, range, *cursor, kRecordsPerPage));
      records = std::move(page.records);
      cursor = std::move(page.next);
    }
    co_return records;
  }

  /// While there is a hold the trim ends before the first record with files. Holds and pins are read after the marker: in a
  /// copy that is made under a later one, all that goes here is trimmed.
  Task<Status> LeaveWhatIsHeld(OpContext context, std::vector<MetadataRecord>* records) {
    found_no_hold_ = false;
    const auto first = std::find_if(records->begin(), records->end(), NamesFiles);
    if (first == records->end()) co_return OkStatus();
    LS_CO_ASSIGN(const std::vector<CollectionHold> holds, co_await pins_.Refresh(std::move(context)));
    found_no_hold_ = holds.empty();
    if (holds.empty()) co_return OkStatus();
    LS_CO_ASSIGN(const IndexKey key, IndexKey::Decode(first->key));
    outcome_.limit = std::min(outcome_.limit, key.end - 1);
    outcome_.held = true;
    records->erase(first, records->end());
    co_return OkStatus();
  }

  Task<Status> Remove(OpContext context, LeaseUse lease, std::vector<MetadataRecord> records) {
    std::vector<std::string> names;
    Offset end;
    for (const MetadataRecord& record : records) {
      LS_CO_ASSIGN(const IndexKey key, IndexKey::Decode(record.key));
      if (key.log != log_ || key.end > outcome_.limit) {
        co_return Corrupt("a scan returned an index record outside the trimmed range").With("object", record.key);
      }
      end = key.end;
      const Result<FileIndex> files = FilesOf(record);
      if (!files.ok()) {
        // Its key says that it is trimmed. If it stayed, it would stop every collection for ever.
        LogMessage(LogLevel::kWarning, "a trimmed index record is unreadable; its objects are left to garbage collection",
            files.status());
        continue;
      }
      for (const CompactedFile& file : files->files) {
        // A pinned file loses its record all the same, and the collector deletes it when the pin has ended.
        LS_CO_ASSIGN(const BackupPin* const pin, co_await pins_.Find(context, "compacted/" + file.name));
        if (pin == nullptr) names.push_back(file.name);
      }
    }
    LS_INVARIANT(end <= marker_, "a hard trim ends at or below the trim marker");
    LS_INVARIANT(end <= last_start_, "a hard trim spares the last index record");
    Task<Status> files = DeleteFiles(context, names);
    LS_CO_TRY(co_await files);
    Task<Status> index = DeleteRecords(context, lease, end);
    LS_CO_TRY(co_await index);
    outcome_.records += static_cast<std::int64_t>(records.size());
    for (const MetadataRecord& record : records) outcome_.bytes += PayloadBytesOf(record);
    co_return OkStatus();
  }

  Task<Status> DeleteFiles(OpContext context, std::vector<std::string> names) {
    if (names.empty()) co_return OkStatus();
    LS_INVARIANT(found_no_hold_, "files are deleted only after a read has found no hold");
    Task<Result<LogHome>> find = homes_.Find(context, log_);
    LS_CO_ASSIGN(const LogHome home, co_await find);
    std::vector<std::string> foreign;
    std::vector<std::string> collectable;
    for (const std::string& name : names) {
      std::vector<std::string>& keys = IsCollectableFile(home.PathOf(name)) ? collectable : foreign;
      keys.push_back(home.PathOf(name));
      keys.push_back(home.PathOf(CompanionNameOf(name)));
    }
    // Only their records lead to another program's files, so those must outlast any failure.
    LS_CO_TRY(co_await DeletePairs(context, std::move(foreign)));
    const Status deleted = co_await DeletePairs(context, std::move(collectable));
    if (!IsRefusedDeletion(deleted)) co_return deleted;
    // A process that may delete nothing at all, as with revoked credentials, leaves the trim to one that may.
    std::vector<std::string> absent(1, CollectionProbeName(runtime_.random.Uuid()));
    const Status probed = co_await compacted_.Delete(std::move(context), std::move(absent));
    if (!probed.ok()) co_return deleted;
    // The file's record would keep all later ones, and with them WAL objects that other logs share.
    if (refused_.ok()) refused_ = deleted.With("left_to", "garbage collection");
    co_return OkStatus();
  }

  /// `keys`: of files and their companions.
  Task<Status> DeletePairs(OpContext context, std::vector<std::string> keys) {
    if (keys.empty()) co_return OkStatus();
    const std::int64_t files = std::ssize(keys) / 2;
    begun_ = true;  // of a call that fails some may be gone
    LS_CO_TRY(co_await compacted_.Delete(std::move(context), std::move(keys)));
    outcome_.files += files;
    co_return OkStatus();
  }

  /// The same keys may go twice: a lost answer is repeated.
  Task<Status> DeleteRecords(OpContext context, LeaseUse lease, Offset end) {
    for (int attempt = 1;; ++attempt) {
      // Whoever deletes the log may not wait for this any more.
      if (!lease.session()->ProvablyAlive()) {
        co_return Unavailable("the session behind a lease has ended").With("log", log_.value());
      }
      const WriteGuard guard(lease.session());
      const Status deleted = co_await meta_.DeleteRange(context, Partition::OfLog(log_), FirstIndexKey(log_),
                                                        IndexKeyCeilingOf(log_, end), guard);
      if (deleted.ok()) {
        begun_ = true;
        unknown_ = false;  // one that comes late finds nothing
        co_return deleted;
      }
      unknown_ |= deleted.code() == StatusCode::kIndeterminate;
      if (deleted.code() == StatusCode::kFenced) {
        lease.Invalidate();
        co_return deleted.As(StatusCode::kUnavailable).With("log", log_.value());
      }
      if (!WorthRepeating(deleted.code()) || attempt == kMaxAttempts) co_return deleted.With("log", log_.value());
      LS_CO_TRY(co_await kDeleteBackoff.Sleep(runtime_, context, attempt - 1));
    }
  }

  Runtime& runtime_;
  MetadataStore& meta_;
  ObjectStore& compacted_;
  LogHomes& homes_;
  const LogId log_;
  PinChecker pins_;
  HardTrimOutcome outcome_;
  Status refused_;  ///< the first refused deletion, which is reported once the trim is complete
  Offset marker_;
  Offset last_start_;
  bool found_no_hold_ = false;  ///< for the current page of records
  bool begun_ = false;    ///< something was removed, or may have been
  bool unknown_ = false;  ///< a DeleteRange may still happen
};

}  // namespace

Task<Result<HardTrimOutcome>> HardTrim(Runtime& runtime, MetadataStore& meta, ObjectStore& compacted,
                                       LeaseKeeper& leases, LogHomes& homes, OpContext context, LogId log,
                                       Offset through) {
  if (log.value() < 0) co_return InvalidArgument("log ID must be non-negative").With("log", log.value());
  if (through.value() < 0) co_return InvalidArgument("offset must be non-negative").With("got", through.value());
  LS_CO_ASSIGN(const LeaseUse lease, co_await leases.Acquire(context, log));
  Trimmer trimmer(runtime, meta, compacted, homes, log);
  Task<Result<HardTrimOutcome>> run = trimmer.Run(std::move(context), lease, through);
  co_return co_await run;
}

}  // namespace lakestream
