#pragma once

#include <atomic>
#include <memory>

#include "log/upkeep/idle_scans.h"
#include "log/upkeep/job_pass.h"
#include "log/upkeep/upkeep.h"

namespace lakestream {

/// Maintenance's job of garbage collection, which sets its own pace unless it is given an interval.
/// Thread safety: any thread.
class CollectionJob : private JobParts {
 public:
  CollectionJob(JobParts shared, std::unique_ptr<Collector> collector, Duration grace, std::optional<Duration> every);

  JobLoop& loop() { return loop_; }
  /// An operator can change the period at any time, and a change can take effect later.
  Task<void> FollowGrace(OpContext context);
  /// With a short grace period, starts a pass if so much payload is worth one.
  void NoteUnreferenced(std::int64_t bytes);

  bool has_short_grace() const { return short_grace_.load() > Duration::zero(); }
  /// Whether a scan of the index would find nothing new.
  bool IsIdle() const;
  void AddStats(UpkeepStats& stats) const;

 private:
  Task<Result<model::PassEnd>> Pass(OpContext context);
  Task<IdleScans::Scope> ScopeOfPass(OpContext context);
  void Note(const CollectionReport& report, MonotonicTime began);
  Task<void> ForgetOutdated(OpContext context, IdleScans::Scope scope);
  Duration PauseAfter(const CollectionReport& report, Duration took) const;

  const std::unique_ptr<Collector> collector_;
  const Duration grace_;
  const bool paced_;
  JobLoop loop_;
  std::atomic<Duration> short_grace_{Duration::zero()};  ///< 0 while there is none
  IdleScans::Activity activity_;                         ///< used only by passes, like the next three
  std::vector<StreamCache::StreamPtr> streams_seen_;
  std::optional<std::uint64_t> file_hints_;
  std::int64_t counted_pass_ = 0;  ///< whose counts are in stats_

  mutable Mutex mutex_;
  UpkeepStats stats_ LS_GUARDED_BY(mutex_);
  IdleScans idle_scans_ LS_GUARDED_BY(mutex_);
  MonotonicTime rested_at_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();  ///< no extra pass starts before this
};

}  // namespace lakestream
