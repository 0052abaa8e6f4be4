#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "log/reader/index_record.h"
#include "log/reader/log_reader.h"

namespace lakestream {

/// What one lookup found out about a log.
struct LogEnds {
  LogExtent extent;
  IndexRecordPtr last;  ///< null if the log has no records
  /// Kafka's log start record, if the lookup included it; 0 if there is none.
  std::optional<Result<Offset>> log_start;
};

/// A log that a call reads or waits for. LogWatch fills in its ends, and reads reuse them.
struct TrackedLog {
  ReadTarget target;
  Result<LogEnds> ends = LogEnds();
  bool pending = false;  ///< `ends` is not yet good enough for the call

  /// Whether a read would return an entry or an error.
  bool ready() const { return !ends.ok() || HasEntries(ends->extent); }
  bool HasEntries(const LogExtent& extent) const {
    const Offset from = target.bounds.include_trimmed ? target.from : std::max(target.from, extent.trim_marker);
    return from < std::min(extent.end, target.bounds.until);
  }
};

using TrackedLogs = std::span<TrackedLog* const>;

/// The logs of a call that has only targets.
class TrackedLogList {
 public:
  explicit TrackedLogList(const std::vector<ReadTarget>& targets) {
    storage_.reserve(targets.size());
    logs_.reserve(targets.size());
    for (const ReadTarget& target : targets) logs_.push_back(&storage_.emplace_back(TrackedLog{.target = target}));
  }
  TrackedLogList(const TrackedLogList&) = delete;
  TrackedLogList& operator=(const TrackedLogList&) = delete;

  TrackedLogs logs() const { return logs_; }

 private:
  std::vector<TrackedLog> storage_;
  std::vector<TrackedLog*> logs_;
};

/// A point in the order of lookups.
using LookupTicket = std::uint64_t;

/// Which lookups a call accepts, and how it waits for them.
struct LookupPolicy {
  /// A later lookup is always accepted: it reflects everything that was acknowledged before the ticket was taken.
  LookupTicket since = 0;
  /// An earlier one is accepted while the log's change hint stays the same, up to this age if it shows nothing to read,
  Duration idle_age = Duration::zero();
  /// and up to this age if it shows entries.
  Duration ready_age = Duration::zero();
  bool log_start = false;  ///< LogEnds::log_start is needed
  /// The caller prefers waiting to an error: for the store's own timeout if its logs are on one shard, and otherwise
  /// for a leader election.
  bool patient = true;
};

}  // namespace lakestream
