#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/time.h"
#include "runtime/clock.h"

namespace lakestream {

/// Keeps a client's window of appends together in one object. Such a client sends more as soon as it gets responses. If
/// a flush starts with the first of those appends, the window breaks into several small objects, each with its own
/// syncs. Several callers that each wait for one append form a window too. Guarded by the writer's mutex.
class WindowGatherer {
 public:
  /// `open_bytes`: of all appends that are queued or in flight.
  void OnQueued(std::int64_t open_bytes, MonotonicTime now) {
    // After a pause this append is not part of the last window, and must not wait for the rest of it.
    if (open_appends_ == 0 && now - idle_since_ > kMaxWait) OnFlush(0);
    window_appends_ = std::max(window_appends_, ++open_appends_);
    window_bytes_ = std::max(window_bytes_, open_bytes);
  }
  void OnEnded(const Clock& clock) {
    if (--open_appends_ == 0) idle_since_ = clock.Monotonic();
  }
  void OnFlush(std::int64_t open_bytes) {
    window_appends_ = open_appends_;
    window_bytes_ = open_bytes;
    waiting_since_.reset();
  }

  /// Whether the queue is what a delayed flush has been waiting for.
  bool Completes(std::int64_t queued_appends) const { return waiting_since_ && HasWindow(queued_appends); }

  /// Until when to hold back a flush of a non-empty queue, if at all. `busy`: the previous flush is in flight.
  std::optional<MonotonicTime> HoldUntil(std::int64_t queued_appends, bool busy, Duration put_time, MonotonicTime now) {
    const bool small = window_bytes_ < kMinWindowBytes && window_appends_ < kMinWindowAppends;
    if (small || window_bytes_ > kMaxWindowBytes || HasWindow(queued_appends)) return {};
    if (busy) return MonotonicTime::max();
    if (!waiting_since_) waiting_since_ = now;
    const MonotonicTime until = *waiting_since_ + std::min(put_time, kMaxWait);
    return until > now ? std::optional(until) : std::nullopt;
  }

 private:
  /// Below both minimums, the client wants low latency. Above the maximum, overlapping the transfers gains more than
  /// saving syncs.
  static constexpr std::int64_t kMinWindowAppends = 4;
  static constexpr std::int64_t kMinWindowBytes = 64 << 10;
  static constexpr std::int64_t kMaxWindowBytes = 1 << 20;
  static constexpr Duration kMaxWait = std::chrono::milliseconds(2);

  bool HasWindow(std::int64_t queued_appends) const { return queued_appends >= window_appends_ - window_appends_ / 8; }

  std::int64_t open_appends_ = 0;
  MonotonicTime idle_since_;
  // The most that was open at once since the latest flush started.
  std::int64_t window_appends_ = 0;
  std::int64_t window_bytes_ = 0;
  std::optional<MonotonicTime> waiting_since_;
};

}  // namespace lakestream
