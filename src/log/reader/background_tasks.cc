#include "log/reader/background_tasks.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

// Later callers join a fetch in flight, so one that hangs must end even if its first caller had no deadline.
constexpr Duration kMinFetchTime = std::chrono::seconds(10);
constexpr Duration kMaxFetchTime = std::chrono::minutes(5);

constexpr Duration kMinFetchPatience = std::chrono::seconds(1);
constexpr Duration kMaxWaitForStuckFetch = std::chrono::seconds(5);

MonotonicTime FetchDeadline(const BackgroundTasks* background, const OpContext& caller) {
  return background != nullptr && background->running() ? background->ContextFor(caller).deadline : caller.deadline;
}

Task<void> IgnoreStatus(Task<Status> task) {
  const Status status = co_await task;
  (void)status;
}

}  // namespace

Task<void> BackgroundTasks::Stop() {
  stop_.request_stop();
  co_await gate_.Close();
}

OpContext BackgroundTasks::ContextFor(const OpContext& caller) const {
  const MonotonicTime now = runtime_.Now();
  OpContext context = caller.WithCancel(stop_.get_token());
  context.deadline = std::clamp(caller.deadline, now + kMinFetchTime, now + kMaxFetchTime);
  return context;
}

void BackgroundTasks::Spawn(Task<Status> task) {
  if (running()) gate_.Spawn(IgnoreStatus(std::move(task)));
}

void BackgroundTasks::SpawnFetch(Task<Status> fetch) {
  if (running()) gate_.Spawn(Timed(std::move(fetch)));
}

Duration BackgroundTasks::patience() const { return std::max(kMinFetchPatience, 4 * usual_fetch_time_.load()); }

Task<void> BackgroundTasks::Timed(Task<Status> fetch) {
  const MonotonicTime started = runtime_.Now();
  const Duration longest = patience();  // so that stuck fetches do not become the norm
  (void)co_await fetch;
  const Duration took = std::min(runtime_.Now() - started, longest);
  usual_fetch_time_ = (7 * usual_fetch_time_.load() + took) / 8;
}

SharedFetch::SharedFetch(Runtime& runtime, const BackgroundTasks* background, const OpContext& caller)
    : done(runtime.executor),
      done_or_backing_off(std::make_shared<Event>(runtime.executor)),
      started(runtime.Now()),
      deadline(FetchDeadline(background, caller)) {
  // Work without a deadline may hang for minutes. Read-ahead has one, and is there to be shared.
  if (caller.deadline > started + kMaxFetchTime) done_or_backing_off->Set();
}

Task<Result<bool>> SharedFetch::Await(Runtime& runtime, const BackgroundTasks* background, OpContext waiter) {
  Event* awaited = &done;
  OpContext waiting = waiter;
  if (!done.IsSet() && background != nullptr && deadline > FetchDeadline(background, waiter)) {
    awaited = done_or_backing_off.get();
    waiting = waiter.WithDeadline(std::min(started + background->patience(), runtime.Now() + kMaxWaitForStuckFetch));
  }
  (void)co_await awaited->WaitFor(waiting);
  if (done.IsSet()) co_return true;
  LS_CO_TRY(waiter.Check(runtime.Now()));
  co_return false;
}

OpContext SharedFetch::Observe(OpContext context) const {
  context.on_backoff = done_or_backing_off;
  return context;
}

void SharedFetch::Finish() {
  done.Set();
  done_or_backing_off->Set();
}

FetchLauncher::FetchLauncher(Runtime& runtime, BackgroundTasks* background, const OpContext& caller)
    : runtime_(runtime),
      background_(background != nullptr && background->running() ? background : nullptr),
      context_(background_ != nullptr ? background_->ContextFor(caller) : caller) {}

void FetchLauncher::Add(Task<Status> fetch) {
  if (background_ != nullptr) {
    background_->SpawnFetch(std::move(fetch));
  } else {
    inline_.push_back(std::move(fetch));
  }
}

Task<void> FetchLauncher::Run() {
  if (!inline_.empty()) co_await WhenAll(runtime_, std::move(inline_));
}

}  // namespace lakestream
