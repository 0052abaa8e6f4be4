#include "log/lease/offset_recheck.h"

#include <algorithm>
#include <utility>

#include "log/fields/stored_offsets.h"

namespace lakestream {

Task<void> RecheckOffsets(MetadataStore& meta, LeaseKeeper& leases, OpContext context, LogId log) {
  const LeaseUse lease = leases.TryAcquire(log);
  if (!lease || !lease.known_end()) co_return;
  const Result<LogFields> fields = co_await ReadLogFields(meta, std::move(context), log, StoredOffsetsQuery());
  if (fields.ok() && !CheckStoredOffsets(*fields).ok()) lease.Invalidate();
}

Task<void> RecheckWrittenLogs(Runtime& runtime, MetadataStore& meta, OpContext context,
                              std::vector<HeldLeasePtr> held) {
  const LogQuery query = StoredOffsetsQuery();
  std::vector<std::pair<std::int64_t, std::size_t>> due;
  for (std::size_t i = 0; i < held.size(); ++i) {
    const std::int64_t checked_ns = held[i]->offsets_checked_ns;
    if (held[i]->known_end >= 0 && held[i]->last_used_ns > checked_ns) due.emplace_back(checked_ns, i);
  }
  if (due.empty()) co_return;
  std::ranges::sort(due);
  due.resize(std::min(due.size(), query.logs_per_call));
  std::vector<LogId> logs;
  for (const auto& entry : due) {
    HeldLease& lease = *held[entry.second];
    lease.offsets_checked_ns = lease.last_used_ns.load();
    logs.push_back(lease.log);
  }
  const std::vector<Result<LogFields>> read =
      co_await ReadLogFieldsByShard(runtime, meta, std::move(context), std::move(logs), query, kOffsetRecheckInterval);
  for (std::size_t i = 0; i < read.size(); ++i) {
    if (read[i].ok() && !CheckStoredOffsets(*read[i]).ok()) held[due[i].second]->invalid = true;
  }
}

}  // namespace lakestream
