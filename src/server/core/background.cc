#include "server/core/background.h"

#include <cstdint>

#include "meta/metadata_store.h"

namespace lakestream::server {

Task<void> Repeat(Runtime& runtime, OpContext op, Duration first, std::function<Task<Duration>(OpContext)> pass) {
  if (first > Duration::zero()) (void)co_await SleepFor(runtime, op, first);
  while (!op.cancel.stop_requested()) {
    const Duration delay = co_await pass(op);
    (void)co_await SleepFor(runtime, op, delay);
  }
}

Task<void> RepeatEvery(Runtime& runtime, OpContext op, Duration interval, std::function<Task<void>(OpContext)> pass) {
  return Repeat(runtime, std::move(op), interval, [interval, pass = std::move(pass)](OpContext each) -> Task<Duration> {
    co_await pass(std::move(each));
    co_return interval;
  });
}

Task<void> FollowChanges(Runtime& runtime, MetadataStore& metadata, OpContext op, Partition partition,
                         std::function<Task<ChangeWait>(OpContext)> pass) {
  while (!op.cancel.stop_requested()) {
    // Taken first, so that a change during the pass is not missed.
    const std::uint64_t hint = metadata.ChangeHint(partition);
    const ChangeWait wait = co_await pass(op);
    (void)co_await SleepFor(runtime, op, wait.gap);
    if (wait.poll <= Duration::zero()) continue;
    (void)co_await metadata.AwaitChange(op.WithDeadline(runtime.Now() + wait.poll), partition, hint);
  }
}

}  // namespace lakestream::server
