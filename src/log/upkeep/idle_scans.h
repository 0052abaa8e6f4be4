#pragma once

#include <cstdint>
#include <optional>

#include "log/gc/collector.h"

namespace lakestream {

/// With a short grace period, decides how much of a deployment the collector and the survey must scan, so that their
/// cost follows its changes. A wrong decision only delays a deletion until the next full pass. Thread safety: none.
class IdleScans {
 public:
  enum class Scope : std::uint8_t { kNothing, kWal, kAll };

  /// Each differs from its earlier value after something that may have made garbage.
  struct Activity {
    std::uint64_t logs = 0;   ///< an append, a compaction or a trim
    std::uint64_t files = 0;  ///< what leaves compacted files to the collector: a drop, a cleaning or a released pin
  };

  /// Each file and each index record adds this much to the longest time between two full passes.
  static constexpr Duration kPausePerItem = std::chrono::milliseconds(5);
  /// A change counts for this long beyond the grace period, since its garbage may appear a little later.
  static constexpr Duration kAftermath = std::chrono::minutes(2);

  /// `grace`: the short period.
  void Note(const Activity& activity, Duration grace, MonotonicTime now) {
    if (activity.files != seen_.files) files_until_ = now + grace + kAftermath;
    if (activity.logs != seen_.logs) logs_until_ = now + grace + kAftermath;
    seen_ = activity;
  }

  Scope NextPass(MonotonicTime now) const {
    if (now >= next_full_pass_ || now < files_until_ || files_pending_) return Scope::kAll;
    return now < logs_until_ || wal_pending_ ? Scope::kWal : Scope::kNothing;
  }
  bool SurveyIsDue(MonotonicTime now) const { return now < logs_until_ || now >= next_full_pass_; }

  void NotePass(const CollectionReport& report, MonotonicTime began) {
    const auto pending = [&](const CollectedRoot& root) {
      return report.overtaken || root.waiting.objects > 0 || root.garbage.objects > root.deleted.objects;
    };
    wal_pending_ = pending(report.wal) || report.wal.young.objects > 0;
    if (report.wal_only) return;
    files_pending_ = pending(report.compacted) || report.sweep.held > 0 || !report.sweep_status.ok();
    next_full_pass_ = began + kPausePerItem * (report.compacted.all.objects + report.index_records);
  }

 private:
  Activity seen_;
  MonotonicTime logs_until_ = MonotonicTime::min();
  MonotonicTime files_until_ = MonotonicTime::min();
  MonotonicTime next_full_pass_ = MonotonicTime::min();
  bool wal_pending_ = false;
  bool files_pending_ = false;
};

}  // namespace lakestream
