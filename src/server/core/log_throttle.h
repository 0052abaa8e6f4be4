#pragma once

#include <atomic>

#include "base/time.h"

namespace lakestream::server {

/// Limits a recurring log line to one per interval. Thread safety: any thread.
class LogThrottle {
 public:
  explicit LogThrottle(Duration interval) : interval_(interval) {}

  /// Whether the caller may log now.
  bool Admit(MonotonicTime now) {
    MonotonicTime due = next_;
    return now >= due && next_.compare_exchange_strong(due, now + interval_);
  }

 private:
  const Duration interval_;
  std::atomic<MonotonicTime> next_ = MonotonicTime::min();
};

}  // namespace lakestream::server
