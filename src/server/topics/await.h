#pragma once

#include <coroutine>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <utility>

#include "lakestream/async_result.h"
#include "lakestream/task.h"
#include "runtime/runtime.h"

// Operations of the public API take no OpContext. These functions bound the wait for one.

namespace lakestream::server {

namespace await_internal {

/// Lets a timer cancel an operation while another thread may be taking its result.
template <class T>
class Cancellable {
 public:
  explicit Cancellable(AsyncResult<T> operation) : operation_(std::move(operation)) {}

  /// Waits without copying the result.
  struct Ready {
    typename AsyncResult<T>::Awaiter inner;
    bool await_ready() const { return inner.await_ready(); }
    [[gnu::noinline]] void await_suspend(std::coroutine_handle<> coroutine) const { inner.await_suspend(coroutine); }
    void await_resume() const {}
  };
  Ready WhenReady() const {
    typename AsyncResult<T>::Awaiter inner = operation_->operator co_await();
    return Ready{std::move(inner)};
  }

  void Cancel() {
    const std::lock_guard lock(mutex_);
    if (operation_) operation_->Cancel();
  }
  AsyncResult<T> Take() {
    const std::lock_guard lock(mutex_);
    return *std::exchange(operation_, std::nullopt);
  }

 private:
  std::mutex mutex_;
  std::optional<AsyncResult<T>> operation_;
};

}  // namespace await_internal

/// Waits for a read, which is cancelled when the context ends.
template <class T>
Task<typename AsyncResult<T>::Value> AwaitOrCancel(Runtime& runtime, OpContext context, AsyncResult<T> operation) {
  const auto shared = std::make_shared<await_internal::Cancellable<T>>(std::move(operation));
  const auto cancel = [shared] { shared->Cancel(); };
  const std::stop_callback on_cancel(context.cancel, cancel);
  const TimerId timer = runtime.executor.AddTimer(context.deadline, cancel);
  const auto ready = shared->WhenReady();
  co_await ready;
  runtime.executor.CancelTimer(timer);
  co_return shared->Take().Get();
}

/// Waits for a change until the context ends. The change itself always runs to its end.
template <class T>
Task<typename AsyncResult<T>::Value> AwaitOrDetach(Runtime& runtime, OpContext context, AsyncResult<T> operation) {
  using Value = typename AsyncResult<T>::Value;
  const Future<Value> result(runtime.executor);
  std::move(operation).Then([result](Value value) { result.Set(std::move(value)); });
  const Status ready = co_await result.Ready(std::move(context));
  if (!ready.ok()) co_return ready;
  co_return std::move(result.value());
}

}  // namespace lakestream::server
