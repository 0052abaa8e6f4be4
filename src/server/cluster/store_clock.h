#pragma once

#include <atomic>
#include <cstdint>
#include <limits>

#include "runtime/clock.h"

namespace lakestream::server {

/// The time of a remote metadata store, which all gateways share (docs/adr/0072). Between two samples it follows this
/// machine's steady clock. Without a sample it is the wall clock. Thread safety: any thread.
class StoreClock {
 public:
  explicit StoreClock(const Clock& clock) : clock_(clock) {}

  /// Since the Unix epoch. While the wall clock agrees within a second, that is used, since it is more exact.
  std::int64_t NowMs() const {
    const std::int64_t wall_ms = ToMillis(clock_.Wall());
    const std::int64_t offset_ms = OffsetAt(wall_ms);
    return offset_ms >= -kToleranceMs && offset_ms <= kToleranceMs ? wall_ms : wall_ms - offset_ms;
  }
  /// How far the wall clock is ahead of the store's.
  std::int64_t OffsetMs() const { return OffsetAt(ToMillis(clock_.Wall())); }

  /// The store has just responded to a call that was sent at `sent`, and that it handled at `store_ms`. The estimate
  /// moves no further than that requires, so a slow response does no harm.
  void Sample(std::int64_t store_ms, BootTime sent) {
    const BootTime now = clock_.Boot();
    const std::int64_t wall_ms = ToMillis(clock_.Wall());
    std::int64_t estimate_ms = wall_ms - OffsetAt(wall_ms);
    if (estimate_ms < store_ms) estimate_ms = store_ms;
    if (const std::int64_t latest_ms = store_ms + ToMillis(now - sent); estimate_ms > latest_ms)
      estimate_ms = latest_ms;
    boot_ms_ = estimate_ms - ToMillis(now.time_since_epoch());
  }

  /// A deadline depends on this clock, so it is worth sampling more often.
  void NoteUse() { used_.store(true, std::memory_order_relaxed); }
  bool TakeUse() { return used_.exchange(false); }

 private:
  static constexpr std::int64_t kToleranceMs = 1000;
  static constexpr std::int64_t kUnknown = std::numeric_limits<std::int64_t>::min();

  std::int64_t OffsetAt(std::int64_t wall_ms) const {
    const std::int64_t boot_ms = boot_ms_;
    return boot_ms == kUnknown ? 0 : wall_ms - boot_ms - ToMillis(clock_.Boot().time_since_epoch());
  }

  const Clock& clock_;
  std::atomic<std::int64_t> boot_ms_ = kUnknown;  ///< the store's time when this machine booted
  std::atomic<bool> used_ = false;
};

}  // namespace lakestream::server
