#include "topic/segment_detour.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "log/reader/log_watch.h"
#include "log/reader/segment_reader.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr std::size_t kSegmentReadsAtOnce = 16;
/// About a block, which is the least that a read of a large segment fetches.
constexpr std::int64_t kSegmentFetchBytes = 1 << 20;
constexpr std::size_t kBlocksAheadPerCall = 16;
constexpr std::size_t kBlocksAheadPerLog = 8;

LogStart StartRecordOf(const TrackedLog& log) {
  if (!log.ends.ok() || !log.ends->log_start || !log.ends->log_start->ok()) return LogStart();
  return **log.ends->log_start;
}

Offset KafkaStartOf(const TrackedLog& log) { return StartRecordOf(log).Effective(log.ends->extent.first); }

/// Where the log takes over from the segments.
Offset SegmentsEndOf(const TrackedLog& log) {
  const Offset covered = StartRecordOf(log).covered;
  return log.target.bounds.prefer_log ? std::min(covered, log.ends->extent.first) : covered;
}

bool NeedsDetour(const TrackedLog* log) {
  return log->ends.ok() && log->target.from < std::max(StartRecordOf(*log).start, SegmentsEndOf(*log));
}

Task<Result<Offset>> ReadStartAgain(LogReader& reader, OpContext context, LogId log, Offset first, LogStart* start) {
  LS_CO_ASSIGN(const ReadAnswer stored, co_await reader.segments().StartRecord(std::move(context), log));
  if (stored) {
    LS_CO_ASSIGN(*start, DecodeLogStart(stored->value.text(), stored->key));
  }
  co_return start->Effective(first);
}

/// One call in which some logs begin below their log start or in segments.
class DetourRead {
 public:
  DetourRead(LogReader& reader, TrackedLogs logs) : reader_(reader), results_(logs.size()) {
    logs_.reserve(logs.size());
    for (const TrackedLog* original : logs) {
      TrackedLog& log = logs_.emplace_back(*original);
      if (log.ends.ok()) log.target.from = std::max(log.target.from, KafkaStartOf(log));
      const bool in_segments = log.ends.ok() && log.target.from < std::min(SegmentsEndOf(log), log.target.bounds.until);
      (in_segments ? from_segments_ : from_log_).push_back(logs_.size() - 1);
    }
  }

  Task<std::vector<TargetRead>> Run(OpContext context, std::int64_t max_bytes, const ReadLogsFunction* read_logs,
                                    ReadPace pace) {
    // Neither kind of read may starve the other.
    const bool shared = std::ranges::any_of(from_log_, [this](std::size_t i) { return logs_[i].ready(); });
    const std::int64_t budget = shared ? max_bytes / 2 + 1 : max_bytes;
    Runtime& runtime = reader_.segments().runtime();
    const MonotonicTime last_start = LastWindowStart(context, runtime.Now());
    for (std::size_t at = 0, count = 0; at < from_segments_.size(); at += count) {
      // Each log fetches whole blocks, so a group has only as many logs as are expected to get all they want.
      const std::int64_t expected =
          at > 0 ? bytes_ / static_cast<std::int64_t>(at) + 1
                 : std::clamp<std::int64_t>(logs_[from_segments_[0]].target.bounds.max_bytes, 1, kSegmentFetchBytes);
      const std::int64_t room = std::max<std::int64_t>(budget - bytes_, 0);
      const bool sliver =
          bytes_ >= std::max<std::int64_t>(pace.min_bytes, 1) && room < std::min(expected, kSegmentFetchBytes) / 2;
      const bool late = (bytes_ > 0 || pace.impatient) && runtime.Now() >= last_start;
      count = std::clamp<std::size_t>(static_cast<std::size_t>(room / expected), 1, kSegmentReadsAtOnce);
      count = sliver || late ? from_segments_.size() - at : std::min(count, from_segments_.size() - at);
      co_await ReadGroup(context, at, count, sliver || late ? 0 : budget, pace);
    }
    std::ranges::sort(from_log_);
    std::vector<TrackedLog*> rest;
    rest.reserve(from_log_.size());
    for (const std::size_t i : from_log_) rest.push_back(&logs_[i]);
    pace.min_bytes -= bytes_;
    std::vector<TargetRead> reads =
        co_await (*read_logs)(context, rest, std::max<std::int64_t>(max_bytes - bytes_, 1), pace);
    for (std::size_t k = 0; k < reads.size(); ++k) results_[from_log_[k]] = std::move(reads[k]);
    co_return std::move(results_);
  }

 private:
  Task<void> ReadGroup(OpContext context, std::size_t at, std::size_t count, std::int64_t budget, ReadPace pace) {
    const int ahead = static_cast<int>(std::min(kBlocksAheadPerLog, kBlocksAheadPerCall / from_segments_.size()));
    std::vector<Task<Result<LogRead>>> tasks;
    for (std::size_t k = at; k < at + count; ++k) {
      const TrackedLog& log = logs_[from_segments_[k]];
      results_[from_segments_[k]].extent = log.ends->extent;
      results_[from_segments_[k]].read.next = log.target.from;
      if (bytes_ >= budget) continue;
      ReadTarget target = log.target;
      target.bounds.max_bytes =
          std::min(target.bounds.max_bytes, (budget - bytes_) / static_cast<std::int64_t>(count) + 1);
      target.bounds.until = std::min(target.bounds.until, SegmentsEndOf(log));
      tasks.push_back(reader_.segments().Read(context, target, StartRecordOf(log).covered, ahead, pace));
    }
    std::vector<Result<LogRead>> reads = co_await WhenAll(reader_.segments().runtime(), std::move(tasks));
    for (std::size_t k = 0; k < reads.size(); ++k) {
      const std::size_t i = from_segments_[at + k];
      results_[i].status = reads[k].status();
      if (!reads[k].ok() || bytes_ >= budget) continue;
      results_[i].read = *std::move(reads[k]);
      for (const LogEntry& entry : results_[i].read.entries) bytes_ += entry.header.entry_size;
      // Whoever prefers the log needs to know where it has not got it. That may end within an entry.
      const bool prefer_log = logs_[i].target.bounds.prefer_log;
      if (prefer_log) results_[i].read.next = std::min(results_[i].read.next, SegmentsEndOf(logs_[i]));
      if (!results_[i].read.entries.empty() || prefer_log) continue;
      // A slow log has not advanced. Reading the log from there would skip its segments.
      if (results_[i].read.next == logs_[i].target.from) continue;
      logs_[i].target.from = results_[i].read.next;
      if (logs_[i].target.from < logs_[i].target.bounds.until) from_log_.push_back(i);
    }
  }

  LogReader& reader_;
  std::vector<TrackedLog> logs_;
  std::vector<std::size_t> from_segments_;
  std::vector<std::size_t> from_log_;
  std::vector<TargetRead> results_;
  std::int64_t bytes_ = 0;
};

/// The log was trimmed after its ends were looked up. That is a deletion only if the trim has passed `covered`.
Task<TargetRead> AfterTrim(LogReader& reader, OpContext context, TrackedLog log, TargetRead read,
                           ReadLogsFunction read_logs) {
  reader.watch().Invalidate(log.target.log);
  LogStart start;
  const Result<Offset> first = co_await ReadStartAgain(reader, context, log.target.log, read.extent.first, &start);
  if (!first.ok()) co_return TargetRead{first.status(), LogRead(), read.extent};
  if (*first >= read.extent.first) {
    read.extent.first = *first;
    co_return read;
  }
  log.ends->extent.first = read.extent.first;
  log.ends->extent.trim_marker = std::max(log.ends->extent.trim_marker, read.extent.trim_marker);
  log.ends->log_start = start;
  std::int64_t bytes = 1;
  for (const LogEntry& entry : read.read.entries) bytes += entry.header.entry_size;
  const std::vector<TrackedLog*> one(1, &log);
  std::vector<TargetRead> again = co_await ReadWithSegments(reader, std::move(context), one, bytes, read_logs);
  co_return std::move(again.front());
}

}  // namespace

Task<std::vector<TargetRead>> ReadWithSegments(LogReader& reader, OpContext context, TrackedLogs logs,
                                               std::int64_t max_bytes, ReadLogsFunction read_logs, ReadPace pace) {
  std::vector<TargetRead> results;
  if (std::ranges::any_of(logs, NeedsDetour)) {
    DetourRead detour(reader, logs);
    results = co_await detour.Run(context, max_bytes, &read_logs, pace);
  } else {
    results = co_await read_logs(context, logs, max_bytes, pace);
  }
  for (std::size_t i = 0; i < logs.size(); ++i) {
    const TrackedLog& log = *logs[i];
    TargetRead& result = results[i];
    if (!log.ends.ok() || !result.status.ok()) continue;
    if (result.extent.first > std::max(log.ends->extent.first, log.target.from)) {
      result = co_await AfterTrim(reader, context, log, std::move(result), read_logs);
    } else {
      result.extent.first = KafkaStartOf(log);
    }
  }
  co_return results;
}

Task<Result<Offset>> FindAppendTime(LogReader& reader, OpContext context, LogId log, std::int64_t timestamp_ms) {
  LS_CO_ASSIGN(const Offset in_log, co_await reader.FindTime(context, log, timestamp_ms));
  LS_CO_ASSIGN(const LogExtent extent, co_await reader.Extent(context, log));
  LogStart start;
  LS_CO_ASSIGN(const Offset first, co_await ReadStartAgain(reader, context, log, extent.first, &start));
  if (in_log > extent.first || first >= extent.first) co_return std::max(in_log, first);
  SegmentReader& segments = reader.segments();
  LS_CO_ASSIGN(const SegmentReader::RecordPtr record, co_await segments.Record(context, log, start.covered, true));
  LS_CO_ASSIGN(const std::optional<LogEntryHeader> found,
               co_await segments.FindAppendTime(context, log, record, first, timestamp_ms));
  co_return found ? std::clamp(found->offset, first, std::max(first, in_log)) : std::max(first, in_log);
}

}  // namespace lakestream
