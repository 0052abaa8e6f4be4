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
  /// A sweep could not take it. Such logs get sweeps of their own, so that they fill no window of the others.
  bool set_aside = false;
  /// Set if it is compacted by key: when that needs a sweep, or INT64_MAX.
  std::optional<std::int64_t> needed_by_ms = std::nullopt;
  /// The planner, which reads all records, has left it to a sweep. That overrules the estimate.
  bool deferred = false;

  bool shared() const { return deferred || IsSmallShare(bytes, records, other_bytes); }
  /// On average since its first waiting record.
  double BytesPerSecond(std::int64_t now_ms) const;

  /// Requires: both records are RAW; they may be the same one.
  static WaitingLog Between(LogId log, const PlanRecord& first, const PlanRecord& last);
};

enum class SweepKind : std::uint8_t {
  kAll,
  kUrged,  ///< all logs, whatever is due
  kBusy,   ///< those that fill most of their objects; each gets one range
  kKeyed,  ///< those that are compacted by key
  kRetry,  ///< those that were set aside
};

struct SweepChoice {
  std::vector<LogId> logs;  ///< empty: no sweep is due
  SweepKind kind = SweepKind::kAll;
  /// Records that were created by this time are taken even if they are their log's last.
  std::optional<std::int64_t> due_through_ms = std::nullopt;

  bool of_all() const { return kind == SweepKind::kAll || kind == SweepKind::kUrged; }
};

struct SweepSituation {
  std::int64_t now_ms = 0;
  /// A sweep of all logs has just been made, so only the amount of data can cause another.
  bool just_swept = false;
  std::int64_t max_bytes = 0;  ///< the most that one sweep takes
  bool urged = false;
  bool just_retried = false;  ///< then other sweeps go ahead of a retry
};

SweepChoice ChooseSweep(std::span<const WaitingLog> logs, const CompactionOptions& options,
                        const SweepSituation& situation);

/// When CompactionPlan would close the range if it did not leave it to a sweep. 0 if that does not depend on time.
std::int64_t ClosesAtMs(const WaitingLog& log, const CompactionOptions& options);

}  // namespace lakestream::model
