#pragma once

#include <algorithm>
#include <optional>

#include "base/failure_log.h"
#include "log/writer/staging_budget.h"

namespace lakestream {

/// When staged flushes start, and how long staging pauses after a refusal. Guarded by the writer's mutex.
class StagingPacer {
 public:
  /// After the metadata store had no room for a staged record.
  static constexpr Duration kStoreFullPause = std::chrono::seconds(10);
  /// After any other refusal.
  static constexpr Duration kSpillPause = std::chrono::seconds(1);

  StagingPacer(const StagingOptions& options, MonotonicTime now) : budget_(options, now) {}

  StagingBudget& budget() { return budget_; }

  /// Returns until when the next flush must wait, if at all. It is `due` as far as the rest of the writer is concerned.
  std::optional<MonotonicTime> Delay(MonotonicTime due, MonotonicTime now) {
    const MonotonicTime start = std::max(due, budget_.CommitReady(now));
    delayed_ = start > now;
    return delayed_ ? std::optional(start) : std::nullopt;
  }
  void CancelDelay() { delayed_ = false; }
  /// Whether the flusher has a timer for the next flush.
  bool delayed() const { return delayed_; }

  /// Around each staged flush and each commit. The next flush waits for all of them.
  void Begin() { ++in_flight_; }
  void End() { --in_flight_; }
  bool idle() const { return in_flight_ == 0; }

  void OnCommitted(MonotonicTime started, MonotonicTime now) {
    commit_time_ += (now - started - commit_time_) / 8;
    // Not at once, so that a limit which is reached again and again is reported once.
    if (!failed_at_ || now - *failed_at_ <= 2 * kStoreFullPause) return;
    failed_at_.reset();
    failures_.Note(OkStatus());
  }
  /// A moving average.
  Duration commit_time() const { return commit_time_; }

  void Pause(const Status& why, Duration pause, MonotonicTime now) {
    failed_at_ = now;
    paused_until_ = now + pause;
    failures_.Note(why);
  }
  bool Paused(MonotonicTime now) const { return now < paused_until_; }
  /// For metrics, which would miss a short pause.
  bool PausedRecently(MonotonicTime now) const { return failed_at_ && now - *failed_at_ < std::chrono::minutes(1); }

 private:
  StagingBudget budget_;
  int in_flight_ = 0;
  bool delayed_ = false;
  Duration commit_time_{};
  MonotonicTime paused_until_ = MonotonicTime::min();
  std::optional<MonotonicTime> failed_at_;
  FailureLog failures_{"staging is paused, so appends wait for the WAL root", LogLevel::kWarning,
                       "staging has resumed"};
};

}  // namespace lakestream
