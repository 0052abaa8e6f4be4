#pragma once

#include <atomic>
#include <memory>
#include <stop_token>
#include <vector>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "runtime/event.h"
#include "runtime/gate.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Owns the reader's tasks that no caller awaits: fetches and read-ahead. Thread safety: any thread.
class BackgroundTasks {
 public:
  explicit BackgroundTasks(Runtime& runtime) : runtime_(runtime), gate_(runtime) {}

  void Start() { started_ = true; }
  /// Cancels the tasks and waits for them.
  Task<void> Stop();
  bool running() const { return started_ && !stop_.stop_requested(); }

  /// The context for work that is done on behalf of `caller` and may outlive its call.
  OpContext ContextFor(const OpContext& caller) const;
  /// Drops the task unless running().
  void Spawn(Task<Status> task);
  /// The same for a fetch that callers may wait for.
  void SpawnFetch(Task<Status> fetch);
  /// The age at which a fetch counts as stuck. It follows the recent ones, so that a slow link is not used twice.
  Duration patience() const;

 private:
  Task<void> Timed(Task<Status> fetch);

  Runtime& runtime_;
  std::atomic<Duration> usual_fetch_time_{Duration::zero()};
  std::atomic<bool> started_{false};
  std::stop_source stop_;
  Gate gate_;
};

/// A fetch that several callers may wait for.
struct SharedFetch {
  /// `background` may be null.
  SharedFetch(Runtime& runtime, const BackgroundTasks* background, const OpContext& caller);

  /// Returns true when the fetch is done. If it has a later deadline than one for `waiter` would have, returns false
  /// as soon as it backs off, or once it is stuck: `waiter` should then start another. Errors: `waiter`'s.
  Task<Result<bool>> Await(Runtime& runtime, const BackgroundTasks* background, OpContext waiter);
  /// The context to run this fetch with.
  OpContext Observe(OpContext context) const;
  void Finish();

  Event done;
  const std::shared_ptr<Event> done_or_backing_off;
  const MonotonicTime started;
  const MonotonicTime deadline;
};

/// Starts a caller's fetches: in the background if there is a running one, and otherwise within the call.
class FetchLauncher {
 public:
  /// `background` may be null.
  FetchLauncher(Runtime& runtime, BackgroundTasks* background, const OpContext& caller);

  /// The context to create the fetches with.
  const OpContext& context() const { return context_; }
  void Add(Task<Status> fetch);
  /// Runs the fetches that did not go to the background. Fetches deliver their results themselves.
  Task<void> Run();

 private:
  Runtime& runtime_;
  BackgroundTasks* const background_;
  const OpContext context_;
  std::vector<Task<Status>> inline_;
};

/// True if a fetch ended because of its own context, which says nothing about the same fetch for another caller.
inline bool FetchGaveUp(const Status& status) {
  return status.code() == StatusCode::kCancelled || status.code() == StatusCode::kDeadlineExceeded;
}

}  // namespace lakestream
