#include "topic/topic_reader.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "log/reader/log_watch.h"

namespace lakestream {
namespace {

/// These matter only if the store loses a change hint. A waiting consumer then learns of new records this late,
constexpr Duration kIdleLookupAge = std::chrono::seconds(10);
/// and records are served for this long after another process has trimmed them.
constexpr Duration kReadyLookupAge = std::chrono::seconds(1);

LookupPolicy BrokerPolicy(LookupTicket since, bool fresh) {
  return LookupPolicy{.since = since,
                      .idle_age = fresh ? Duration::zero() : kIdleLookupAge,
                      .ready_age = fresh ? Duration::zero() : kReadyLookupAge,
                      .log_start = true,
                      .patient = false};
}

}  // namespace

LookupTicket TopicReader::Now() const { return logs_->watch().Now(); }

Task<void> TopicReader::LookUp(OpContext context, TrackedLogs logs, LookupTicket since, bool fresh) const {
  const Status status = co_await logs_->watch().LookUp(std::move(context), logs, BrokerPolicy(since, fresh));
  for (TrackedLog* log : logs) {
    if (log->pending) log->ends = status;
  }
}

Task<Status> TopicReader::AwaitChange(OpContext context, TrackedLogs logs, std::stop_token interrupt) const {
  return logs_->watch().AwaitChange(std::move(context), logs, BrokerPolicy(0, false), std::move(interrupt));
}

Result<PartitionRange> TopicReader::RangeOf(const Result<LogEnds>& ends) {
  LS_TRY(ends.status());
  const LogExtent& extent = ends->extent;
  LS_ASSIGN(const Offset log_start, ends->log_start.value_or(Offset(0)));
  const Offset start = std::max(extent.first, log_start);
  // The log start is read after the last record.
  const Offset end = ends->log_start ? std::max(start, extent.end) : extent.end;
  return PartitionRange{.start = start,
                        .stable = end,
                        .end = end,
                        .cumulative_size = extent.cumulative_size,
                        .stored_size = extent.stored_size};
}

Task<std::vector<TargetRead>> TopicReader::Read(OpContext context, TrackedLogs logs, std::int64_t max_bytes) const {
  return logs_->ReadTracked(std::move(context), logs, max_bytes);
}

Task<Result<std::vector<Result<PartitionRange>>>> TopicReader::Ranges(OpContext context,
                                                                      std::vector<LogId> logs) const {
  LS_CO_ASSIGN(const std::vector<Result<LogExtent>> extents,
               co_await logs_->Extents(std::move(context), std::move(logs)));
  std::vector<Result<PartitionRange>> ranges;
  ranges.reserve(extents.size());
  for (const Result<LogExtent>& extent : extents) {
    ranges.push_back(extent.ok() ? RangeOf(LogEnds{*extent, nullptr, std::nullopt}) : extent.status());
  }
  co_return ranges;
}

Task<Result<std::vector<TargetRead>>> TopicReader::ReadMany(OpContext context, std::vector<ReadTarget> targets,
                                                            std::int64_t max_bytes,
                                                            std::optional<MonotonicTime> wait_until) const {
  const TrackedLogList list(targets);
  LS_CO_TRY(co_await logs_->Locate(context, list.logs(), wait_until));
  co_return co_await Read(std::move(context), list.logs(), max_bytes);
}

}  // namespace lakestream
