// Keeps scans from holding up the event loop, which also serves clients.
#pragma once

#include <cstddef>
#include <functional>
#include <utility>
#include <vector>

#include "runtime/runtime.h"

namespace lakestream {

/// A scan handles at most this many records or objects on the event loop before other work gets a turn.
inline constexpr std::size_t kScanStepItems = 128;

/// Runs `work`, which handles that many `items`, on the blocking pool unless they are few.
inline Task<Status> RunScanStep(Runtime& runtime, std::size_t items, std::function<Status()> work) {
  if (items <= kScanStepItems) co_return work();
  const Status status = co_await RunBlocking(runtime, std::move(work));
  // That does not suspend if the pool's thread has preempted this one and finished.
  co_await Yield(runtime);
  co_return status;
}

/// Frees the items on the blocking pool unless they are few. Their destructors must only free memory.
template <class T>
void FreeOnPool(Runtime& runtime, std::vector<T> items) {
  if (items.size() > kScanStepItems) runtime.blocking.Submit([held = std::move(items)]() mutable { held.clear(); });
}

}  // namespace lakestream
