#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/time.h"

namespace lakestream {

/// Decides from the results of its passes whether a job keeps failing in this process. Thread safety: none.
class JobHealth {
 public:
  /// Others may leave a failing process no work with which to prove its recovery, so failures are forgotten after a
  /// time that is longer than the job's interval, `every`, and than a failed log's backoff.
  explicit JobHealth(Duration every)
      : forget_after_(2 * std::clamp<Duration>(every, std::chrono::minutes(10), std::chrono::hours(24 * 365))) {}

  /// The counts are of logs on which the pass had work to do. A pass without any proves nothing.
  void NotePass(std::int64_t succeeded, std::int64_t failed, MonotonicTime now) {
    if (succeeded + failed == 0) return;
    if (succeeded >= failed || now - failed_at_ >= forget_after_) failed_passes_ = 0;
    if (succeeded >= failed) return;
    ++failed_passes_;
    failed_at_ = now;
  }

  bool Failing(MonotonicTime now) const { return failed_passes_ >= kFailedPasses && now - failed_at_ < forget_after_; }

 private:
  static constexpr std::int64_t kFailedPasses = 3;

  const Duration forget_after_;
  std::int64_t failed_passes_ = 0;
  MonotonicTime failed_at_{};
};

}  // namespace lakestream
