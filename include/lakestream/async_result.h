#pragma once

#include <chrono>
#include <coroutine>
#include <functional>
#include <memory>
#include <type_traits>
#include <utility>

#include "lakestream/status.h"

namespace lakestream {

namespace internal {

/// The library's side of an AsyncResult. With `last_use`, the value may be moved out.
template <class Value>
class AsyncState {
 public:
  virtual ~AsyncState() = default;
  virtual bool WaitFor(std::chrono::milliseconds timeout) = 0;
  virtual Value Get(bool last_use) = 0;
  virtual void Then(std::function<void(Value)> callback, bool last_use) = 0;
  virtual void Notify(std::function<void()> callback) = 0;
  virtual void Cancel() = 0;
};

}  // namespace internal

/// The eventual result of an operation that has already started. There are three ways to receive it:
///
///   Result<LogEntryHeader> header = log.Append("a").Get();                // block
///   Result<LogEntryHeader> header = co_await log.Append("a");             // in any C++20 coroutine
///   log.Append("a").Then([](Result<LogEntryHeader> header) { ... });      // callback
///
/// Callbacks and awaiting coroutines run on the catalog's callback thread, one at a time, in the order their
/// operations completed. They may block and may call the library: that delays other callbacks, never the engine.
/// With OpenOptions::callback_executor they run where, and in the order that, the executor runs them.
///
/// Destroying an AsyncResult neither waits for the operation nor cancels it. It may outlive its catalog. It is
/// move-only; the const methods are thread-safe, and the rvalue overloads avoid copying the value.
template <class T>
class [[nodiscard]] AsyncResult {
 public:
  /// Result<T>, or Status for AsyncResult<void>.
  using Value = std::conditional_t<std::is_void_v<T>, Status, Result<T>>;
  /// Receives the result. An exception that escapes from it terminates the process.
  using Callback = std::function<void(Value)>;

  /// For the library's use.
  explicit AsyncResult(std::shared_ptr<internal::AsyncState<Value>> state) : state_(std::move(state)) {}
  AsyncResult(AsyncResult&&) noexcept = default;
  AsyncResult& operator=(AsyncResult&&) noexcept = default;

  /// Blocks until the operation completes and returns its result.
  Value Get() const& { return state_->Get(false); }
  Value Get() && { return std::exchange(state_, nullptr)->Get(true); }

  /// True if Get would not block.
  bool Ready() const { return WaitFor(std::chrono::milliseconds(0)); }
  /// Blocks for at most `timeout` and returns Ready(). The operation continues either way.
  bool WaitFor(std::chrono::milliseconds timeout) const { return state_->WaitFor(timeout); }

  /// Calls `callback` exactly once with the result: on the callback thread, or, once the catalog has finished closing,
  /// inside this call.
  void Then(Callback callback) const& { state_->Then(std::move(callback), false); }
  void Then(Callback callback) && { std::exchange(state_, nullptr)->Then(std::move(callback), true); }

  /// Asks the operation to stop, without waiting. The result still reports what happened: cancelled if nothing was
  /// changed, indeterminate if that is unknown, or the usual result if the request came too late. An append can be
  /// cancelled until it is being written. Flush, CloseAsync and cursor acknowledgements ignore the request.
  void Cancel() const { state_->Cancel(); }

  /// Implements co_await.
  class Awaiter {
   public:
    Awaiter(std::shared_ptr<internal::AsyncState<Value>> state, bool last_use)
        : state_(std::move(state)), last_use_(last_use) {}
    bool await_ready() const { return state_->WaitFor(std::chrono::milliseconds(0)); }
    // The coroutine may resume and destroy this awaiter during the call, so the call must not use its frame.
    [[gnu::noinline]] void await_suspend(std::coroutine_handle<> coroutine) const {
      const std::shared_ptr<internal::AsyncState<Value>> state = state_;
      state->Notify([coroutine] { coroutine.resume(); });
    }
    Value await_resume() const { return state_->Get(last_use_); }

   private:
    std::shared_ptr<internal::AsyncState<Value>> state_;
    bool last_use_;
  };
  /// Suspends the coroutine unless the result is ready. The coroutine must not be destroyed while it is suspended.
  Awaiter operator co_await() const& { return Awaiter(state_, false); }
  Awaiter operator co_await() && { return Awaiter(std::move(state_), true); }

 private:
  std::shared_ptr<internal::AsyncState<Value>> state_;
};

}  // namespace lakestream
