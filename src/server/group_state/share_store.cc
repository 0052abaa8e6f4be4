#include "server/group_state/share_store.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "meta/record_update.h"
#include "runtime/when_all.h"

namespace lakestream::server::groups {

Task<Result<std::vector<StoredShare>>> ShareStore::Read(OpContext context, std::vector<LogId> logs) const {
  std::vector<StoredShare> shares;
  while (shares.size() < logs.size()) {
    std::vector<ReadRequest> requests;
    for (std::size_t i = shares.size(); i < logs.size() && requests.size() < kSharesAtOnce; ++i) {
      requests.push_back({Partition::OfLog(logs[i]), ShareKey(logs[i], digest_)});
    }
    LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await metadata_.Read(context, std::move(requests)));
    for (const ReadAnswer& answer : answers) {
      StoredShare& share = shares.emplace_back(StoredShare{VersionRead(answer)});
      if (!answer) continue;
      Result<ShareRecord> record = DecodeShareRecord(answer->value.span(), answer->key);
      if (record.ok()) {
        share.record = std::optional(*std::move(record));
      } else {
        share.record = record.status();
      }
    }
  }
  co_return shares;
}

Task<Result<std::int64_t>> ShareStore::Write(OpContext context, LogId log, ShareRecord record,
                                             std::optional<std::int64_t> version) const {
  LS_CO_ASSIGN(const WriteAnswer written,
               co_await WriteIfUnchanged(metadata_, context, Partition::OfLog(log), ShareKey(log, digest_),
                                         EncodeShareRecord(record), version));
  co_return written.version;
}

Task<Status> ShareStore::Reset(OpContext context, LogId log, std::int64_t incarnation, std::int64_t start,
                               std::int64_t* old_start) const {
  constexpr int kAttempts = 10;
  const auto decide = [&]() -> Task<Result<RecordChange>> {
    LS_CO_ASSIGN(const std::vector<StoredShare> stored, co_await Read(context, std::vector<LogId>(1, log)));
    const ShareRecord* const before = stored[0].Of(incarnation);
    if (before != nullptr && *old_start < 0) *old_start = before->start;  // a later attempt may read its own write
    const ShareRecord record{0, incarnation, start, before != nullptr ? before->dead_letters : 0};
    co_return RecordChange::Write(stored[0].version, EncodeShareRecord(record));
  };
  const RecordUpdate update{Partition::OfLog(log), ShareKey(log, digest_), kAttempts, decide};
  co_return co_await UpdateRecord(metadata_, context, update);
}

Task<Status> ShareStore::Delete(OpContext context, std::span<const LogId> logs, std::int64_t incarnation) const {
  for (std::size_t at = 0; at < logs.size(); at += kSharesAtOnce) {
    const std::span<const LogId> part = logs.subspan(at, std::min(kSharesAtOnce, logs.size() - at));
    const std::vector<LogId> some(part.begin(), part.end());
    LS_CO_ASSIGN(const std::vector<StoredShare> stored, co_await Read(context, some));
    std::vector<Task<Status>> deletions;
    for (std::size_t i = 0; i < some.size(); ++i) {
      if (stored[i].record.ok() && stored[i].Of(incarnation) == nullptr) continue;
      // By version, because a new group of the same ID may take the record meanwhile.
      WriteGuard guard;
      guard.delete_version = stored[i].version;
      deletions.push_back(metadata_.Delete(context, Partition::OfLog(some[i]), ShareKey(some[i], digest_), guard));
    }
    const std::vector<Status> results = co_await WhenAll(runtime_, std::move(deletions));
    for (const Status& result : results) {
      if (!IsConflict(result)) LS_CO_TRY(result);
    }
  }
  co_return OkStatus();
}

}  // namespace lakestream::server::groups
