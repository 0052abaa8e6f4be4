#pragma once

#include <atomic>
#include <memory>

#include "runtime/asio/asio_runtime.h"

namespace lakestream::server {

/// Lends the event loop threads of the blocking pool while all of its own are busy, so that a handler that computes for
/// seconds, as on a request with a million elements, does not hold up other clients. Thread safety: none.
class LoopRelief {
 public:
  static constexpr Duration kCheckInterval = std::chrono::milliseconds(100);

  explicit LoopRelief(AsioRuntime& asio) : asio_(asio) {}

  /// Call it every kCheckInterval, on a thread that is not the loop's.
  void Check();

 private:
  struct State {
    std::atomic<bool> probe_ran = true;
    std::atomic<int> lent_threads = 0;
  };

  AsioRuntime& asio_;
  const std::shared_ptr<State> state_ = std::make_shared<State>();
};

}  // namespace lakestream::server
