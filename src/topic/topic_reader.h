#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <vector>

#include "log/reader/log_reader.h"
#include "log/reader/log_subscription.h"
#include "log/reader/tracked_log.h"

namespace lakestream {

/// The offsets of a partition.
struct PartitionRange {
  Offset start;   ///< the log start offset
  Offset stable;  ///< the last stable offset: no record below it belongs to an open transaction
  Offset end;     ///< the high watermark
  std::int64_t cumulative_size = 0;
  std::int64_t stored_size = 0;
  Offset covered = Offset(0);  ///< the records below it are compacted by key
  bool hides = false;          ///< it may have entries of aborted transactions
};

/// Reads the partitions of topics for Fetch, `read` and `export`. A log holds entries; which of them are a topic's
/// records is decided here, in RangeOf and Read, which every call goes through. Cheap to copy. Thread safety: any
/// thread.
class TopicReader {
 public:
  explicit TopicReader(LogReader& logs) : logs_(&logs) {}

  // For a broker, which decides between the steps. It serves many requests from one lookup (docs/adr/0034).

  /// Take it when a request arrives.
  LookupTicket Now() const;
  /// Sets the ends of each log. Those of a log that ends before its position were looked up after `since`; so were all
  /// if `fresh` is set. Errors of a log: fenced (deleted), corrupt, and the store's.
  /// `other_shards`: as in LookupPolicy.
  Task<void> LookUp(OpContext context, TrackedLogs logs, LookupTicket since, bool fresh,
                    std::span<const ShardId> other_shards = {}) const;
  /// Waits until the ends of a log that has no error are outdated, the context ends, or one of the tokens is stopped.
  Task<Status> AwaitChange(OpContext context, TrackedLogs logs, std::stop_token interrupt,
                           std::stop_token others_changed = {}) const;
  /// As LogWatch::Subscribe.
  bool Subscribe(const std::shared_ptr<LogSubscription>& subscription, const TrackedLog& log) const;
  /// Errors: those of the lookup; corrupt. With kLog, a damaged ledger only makes the stable offset the start.
  static Result<PartitionRange> RangeOf(const Result<LogEnds>& ends, ReadScope scope);
  /// The entries of each log up to the ends that it has, and at most `max_bytes` in all, as LogReader::ReadMany. Unless
  /// a log's scope is kLog, its aborted entries are left out. Fillers always are, so LogRead::next may lie beyond the
  /// last entry.
  Task<std::vector<TargetRead>> Read(OpContext context, TrackedLogs logs, std::int64_t max_bytes,
                                     ReadPace pace = {}) const;

  // For commands. These see every change that ended before the call.

  /// Errors: as LogReader::Extents.
  Task<Result<std::vector<Result<PartitionRange>>>> Ranges(OpContext context, std::vector<LogId> logs,
                                                           ReadScope scope = ReadScope::kStable) const;
  /// As LogReader::ReadMany, or as ReadManyOrAwait if `wait_until` is given. Without a wait, a target
  /// that has an `until` is read with kDecided in place of kStable. Requires: `max_bytes` is positive.
  Task<Result<std::vector<TargetRead>>> ReadMany(OpContext context, std::vector<ReadTarget> targets,
                                                 std::int64_t max_bytes, std::optional<MonotonicTime> wait_until,
                                                 ReadScope scope = ReadScope::kStable) const;

  LogReader& log_reader() const { return *logs_; }

 private:
  LogReader* logs_;
};

}  // namespace lakestream
