#pragma once

#include <cstdint>
#include <optional>

#include "log/reader/segment_reader.h"
#include "log/retention/retainer.h"
#include "log/trim/cleaning_store.h"

namespace lakestream {

/// How much longer a log is kept below `covered` for a durable cursor that has not read it.
inline constexpr std::int64_t kCursorWaitMs = std::int64_t{7} * 24 * 3'600'000;

/// Retention's work on a log that has segments: it applies the limits to them, forgets those below the log start, and
/// trims the part of the log that they have replaced. For one visit.
class CleanedLog {
 public:
  /// `cumulative_size`, `end`: of the log. `last_start`: of its last index record.
  struct Extent {
    std::int64_t cumulative_size = 0;
    Offset end;
    Offset last_start;
  };

  CleanedLog(const RetainerParts& parts, SegmentReader& segments, RetainedLog log, Extent extent, bool dry_run)
      : parts_(parts), segments_(segments), log_(log.log), rules_(log.rules), extent_(extent), dry_run_(dry_run) {}

  /// Errors: fenced, corrupt, and the stores'.
  Task<Status> Run(OpContext context);

  Offset marker() const { return state_.marker; }
  /// When time alone makes more work.
  std::optional<std::int64_t> due_ms() const { return due_ms_; }
  /// Kafka's log start before and after the limits were applied, and which of them moved it.
  Offset start_before() const { return start_before_; }
  Offset start_after() const { return plan_.start; }
  model::RetentionReason reason() const { return plan_.reason; }

 private:
  struct Plan {
    Offset start = Offset(0);
    Offset marker = Offset(0);
    model::RetentionReason reason = model::RetentionReason::kNone;
  };

  Task<Status> MakePlan(OpContext context, std::int64_t now_ms);
  void PlanLimits();
  Task<Status> PlanAge(OpContext context, std::int64_t now_ms);
  Task<Status> PlanTrim(OpContext context, std::int64_t now_ms);
  Task<Status> Verify(OpContext context, SegmentInfo segment, Offset from, Offset until);
  Task<Status> Trim(OpContext context);
  void DueAt(std::int64_t ms) { due_ms_ = std::min(due_ms_.value_or(ms), ms); }

  const RetainerParts& parts_;
  SegmentReader& segments_;
  const LogId log_;
  model::RetentionRules rules_;
  const Extent extent_;
  const bool dry_run_;
  CleaningState state_;
  Offset start_before_ = Offset(0);
  Plan plan_;
  std::optional<std::int64_t> due_ms_;
};

}  // namespace lakestream
