// When logs that share their WAL objects are compacted together (docs/adr/0061-sweeps.md).
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "model/compaction_plan.h"

namespace lakestream::model {

/// With the time that a sweep takes, no WAL object waits for more than a day.
inline constexpr Duration kLongestSweepWait = std::chrono::hours(20);

/// A log's records that await compaction, estimated from the first and the last of them.
struct WaitingLog {
  LogId log;
  std::int64_t bytes = 0;
  std::int64_t records = 0;      ///< index records
  std::int64_t other_bytes = 0;  ///< of other logs, in the same objects
  std::int64_t first_ms = 0;
  std::int64_t last_ms = 0;
  bool packed = false;
  /// A sweep has left these records, so they cause no other before this time, unless they are overdue.
  std::int64_t not_before_ms = 0;

  /// Requires: both records are RAW; they may be the same one.
  static WaitingLog Between(LogId log, const PlanRecord& first, const PlanRecord& last);
};

struct SweepChoice {
  std::vector<LogId> logs;  ///< empty: no sweep is due
  bool busy_only = false;   ///< the logs fill most of their objects, and each gets one range
  bool overdue = false;     ///< a record has waited for kLongestSweepWait
};

struct SweepSituation {
  std::int64_t now_ms = 0;
  /// A sweep of all logs has just been made, so only the amount of data can cause another.
  bool just_swept = false;
  std::int64_t max_bytes = 0;  ///< the most that one sweep takes
};

SweepChoice ChooseSweep(std::span<const WaitingLog> logs, const CompactionOptions& options,
                        const SweepSituation& situation);

/// The bytes that the logs have received per second, on average since their first waiting records.
double WaitingBytesPerSecond(std::span<const WaitingLog> logs, std::int64_t now_ms);

}  // namespace lakestream::model
