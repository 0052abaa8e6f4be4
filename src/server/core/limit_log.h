#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <string_view>

#include "base/logging.h"
#include "base/time.h"

namespace lakestream::server {

/// Counts how often a limit is reached, and logs that at most once in ten seconds. Thread safety: any thread.
class LimitLog {
 public:
  void Hit(MonotonicTime now, std::string_view message, const Status& details) {
    const std::int64_t total = ++hits_;
    MonotonicTime next = next_log_.load();
    if (now < next || !next_log_.compare_exchange_strong(next, now + std::chrono::seconds(10))) return;
    LogMessage(LogLevel::kWarning, message, details.With("occurrences", total));
  }
  double hits() const { return static_cast<double>(hits_.load()); }

 private:
  std::atomic<std::int64_t> hits_ = 0;
  std::atomic<MonotonicTime> next_log_ = MonotonicTime::min();
};

}  // namespace lakestream::server
