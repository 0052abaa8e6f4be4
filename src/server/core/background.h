#pragma once

#include <functional>
#include <stop_token>
#include <utility>

#include "runtime/gate.h"
#include "runtime/runtime.h"

// The background tasks of the gateway's services. Unlike those of log/upkeep/job_loop.h, their delays have no jitter,
// and a pass handles its own failures.

namespace lakestream {
class MetadataStore;
class Partition;
}  // namespace lakestream

namespace lakestream::server {

/// Runs `pass` after `first`, and then after the delay that it returns, until `op` is cancelled. Passes never overlap.
Task<void> Repeat(Runtime& runtime, OpContext op, Duration first, std::function<Task<Duration>(OpContext)> pass);
/// Like Repeat, with the same delay before each pass.
Task<void> RepeatEvery(Runtime& runtime, OpContext op, Duration interval, std::function<Task<void>(OpContext)> pass);

/// The wait between two passes of FollowChanges.
struct ChangeWait {
  Duration gap{};   ///< passes in any case
  Duration poll{};  ///< follows the gap, and ends early if the partition has changed since the last pass began
};

/// Runs `pass` at once, and again after changes of the partition, until `op` is cancelled.
Task<void> FollowChanges(Runtime& runtime, MetadataStore& metadata, OpContext op, Partition partition,
                         std::function<Task<ChangeWait>(OpContext)> pass);

/// A gate whose tasks are cancelled when it closes. Declare it after the members that they use.
/// Thread safety: any thread.
class BackgroundWork {
 public:
  explicit BackgroundWork(Runtime& runtime) : gate_(runtime) {}

  /// Has no deadline, and is cancelled by Cancel and Stop.
  OpContext context() const { return OpContext().WithCancel(stop_.get_token()); }
  bool stopping() const { return stop_.stop_requested(); }

  /// False, and the task is dropped, once Stop has been awaited.
  bool Spawn(Task<void> task) { return gate_.Spawn(std::move(task)); }
  /// Cancels the context, but still accepts the tasks that a shutdown needs.
  void Cancel() { stop_.request_stop(); }
  /// Cancels the context and waits for all tasks.
  Task<void> Stop() {
    Cancel();
    return gate_.Close();
  }

 private:
  std::stop_source stop_;
  Gate gate_;
};

}  // namespace lakestream::server
