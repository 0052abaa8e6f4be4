#include "topic/topic_reader.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/mirror_marks.h"
#include "kafka/records/stamp.h"
#include "log/reader/log_watch.h"
#include "topic/committed_filter.h"
#include "topic/segment_detour.h"

namespace lakestream {
namespace {

/// These matter only if the store loses a change hint for good. A waiting consumer then learns of new records this
/// late,
constexpr Duration kIdleLookupAge = std::chrono::seconds(10);
/// and records are served for this long after another process has trimmed them.
constexpr Duration kReadyLookupAge = std::chrono::seconds(1);

LookupPolicy BrokerPolicy(LookupTicket since, bool fresh) {
  return LookupPolicy{.since = since,
                      .idle_age = fresh ? Duration::zero() : kIdleLookupAge,
                      .ready_age = fresh ? Duration::zero() : kReadyLookupAge,
                      .log_start = true,
                      .patient = false,
                      .trusts_hints = !fresh};
}

bool IsFillerEntry(const LogEntry& entry) { return kafka::ProducerIdOf(entry.payload.span()) == kFillerProducerId; }

Task<std::vector<TargetRead>> ReadInScope(LogReader& reader, OpContext context, TrackedLogs logs,
                                          std::int64_t max_bytes, ReadPace pace) {
  std::vector<TargetRead> reads = co_await reader.ReadTracked(context, logs, max_bytes, pace);
  for (std::size_t i = 0; i < reads.size(); ++i) {
    const TrackedLog& log = *logs[i];
    LogRead& read = reads[i].read;
    if (log.scope == ReadScope::kLog || read.entries.empty()) continue;
    const Ledger* const ledger = log.ends->ledger->get();
    if (ledger == nullptr && read.next <= log.limit()) continue;
    HiddenPages& pages = reader.watch().hidden_pages();
    reads[i].status = co_await KeepCommitted(context, pages, log.target.log, ledger, log.limit(), read);
    if (!reads[i].status.ok()) reader.watch().Invalidate(log.target.log);
  }
  for (TargetRead& one : reads) std::erase_if(one.read.entries, IsFillerEntry);
  co_return reads;
}

}  // namespace

LookupTicket TopicReader::Now() const { return logs_->watch().Now(); }

Task<void> TopicReader::LookUp(OpContext context, TrackedLogs logs, LookupTicket since, bool fresh,
                               std::span<const ShardId> other_shards) const {
  LookupPolicy policy = BrokerPolicy(since, fresh);
  policy.other_shards = other_shards;
  const Status status = co_await logs_->watch().LookUp(std::move(context), logs, policy);
  for (TrackedLog* log : logs) {
    if (log->pending) log->ends = status;
  }
}

Task<Status> TopicReader::AwaitChange(OpContext context, TrackedLogs logs, std::stop_token interrupt,
                                      std::stop_token others_changed) const {
  return logs_->watch().AwaitChange(std::move(context), logs, BrokerPolicy(0, false), std::move(interrupt),
                                    std::move(others_changed));
}

bool TopicReader::Subscribe(const std::shared_ptr<LogSubscription>& subscription, const TrackedLog& log) const {
  return logs_->watch().Subscribe(subscription, log, BrokerPolicy(0, false));
}

Result<PartitionRange> TopicReader::RangeOf(const Result<LogEnds>& ends, ReadScope scope) {
  LS_TRY(ends.status());
  if (scope != ReadScope::kLog) LS_TRY(ends->ledger.status());
  const LogExtent& extent = ends->extent;
  LS_ASSIGN(const LogStart log_start, ends->log_start.value_or(LogStart()));
  const Offset start = log_start.Effective(extent.first);
  // The log start is read after the last record.
  const Offset end = ends->log_start ? std::max(start, extent.end) : extent.end;
  const Ledger* const ledger = ends->ledger.ok() ? ends->ledger->get() : nullptr;
  return PartitionRange{.start = start,
                        .stable = std::clamp(std::max(ends->Stable(), log_start.covered), std::min(start, end), end),
                        .end = end,
                        .cumulative_size = extent.cumulative_size,
                        .stored_size = extent.stored_size,
                        .covered = log_start.covered,
                        .hides = ledger != nullptr && (ledger->paged > 0 || !ledger->hidden.empty())};
}

Task<std::vector<TargetRead>> TopicReader::Read(OpContext context, TrackedLogs logs, std::int64_t max_bytes,
                                                ReadPace pace) const {
  const ReadLogsFunction read_logs = [reader = logs_](OpContext own, TrackedLogs some, std::int64_t bytes,
                                                      ReadPace left) {
    return ReadInScope(*reader, std::move(own), some, bytes, left);
  };
  return ReadWithSegments(*logs_, std::move(context), logs, max_bytes, read_logs, pace);
}

Task<Result<std::vector<Result<PartitionRange>>>> TopicReader::Ranges(OpContext context, std::vector<LogId> logs,
                                                                      ReadScope scope) const {
  std::vector<ReadTarget> targets;
  targets.reserve(logs.size());
  for (const LogId log : logs) targets.push_back(ReadTarget{log, Offset(0), ReadBounds{.headers_only = true}});
  const TrackedLogList list(targets);
  if (!logs.empty()) LS_CO_TRY(co_await logs_->Locate(std::move(context), list.logs(), std::nullopt, true));
  std::vector<Result<PartitionRange>> ranges;
  ranges.reserve(logs.size());
  for (const TrackedLog* log : list.logs()) ranges.push_back(RangeOf(log->ends, scope));
  co_return ranges;
}

Task<Result<std::vector<TargetRead>>> TopicReader::ReadMany(OpContext context, std::vector<ReadTarget> targets,
                                                            std::int64_t max_bytes,
                                                            std::optional<MonotonicTime> wait_until,
                                                            ReadScope scope) const {
  const TrackedLogList list(targets);
  for (TrackedLog* log : list.logs()) {
    const bool bounded = !wait_until && log->target.bounds.until != ReadBounds().until;
    log->scope = scope == ReadScope::kStable && bounded ? ReadScope::kDecided : scope;
  }
  LS_CO_TRY(co_await logs_->Locate(context, list.logs(), wait_until, true));
  for (TrackedLog* log : list.logs()) {
    if (const Status readable = RangeOf(log->ends, scope).status(); !readable.ok()) log->ends = readable;
  }
  co_return co_await Read(std::move(context), list.logs(), max_bytes);
}

}  // namespace lakestream
