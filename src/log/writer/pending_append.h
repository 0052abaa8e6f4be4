#pragma once

#include <atomic>
#include <coroutine>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <source_location>
#include <utility>

#include "log/log_entry.h"
#include "log/writer/log_writer.h"
#include "runtime/executor.h"

namespace lakestream {

/// One append, from the call to its answer. One coroutine waits for it. What an Event costs would be most of what an
/// append costs: an append has one waiter and one that wakes it, so a word is enough.
class PendingAppend {
 public:
  explicit PendingAppend(AppendRequest r) : request(std::move(r)) {}

  /// About what this object, the payload's owner, its places in queue and object, and the caller's state take.
  static constexpr std::int64_t kOverhead = 768;
  /// What it counts against the writer's memory: an empty payload costs something, too.
  std::int64_t cost() const { return static_cast<std::int64_t>(request.payload.size()) + kOverhead; }

  const AppendRequest request;
  std::optional<Result<LogEntryHeader>> answer;  ///< set once, under the writer's mutex and before Wake
  std::uint64_t turn = 0;  ///< its place among the calls; under the writer's mutex
  /// Its caller has been told that nothing is known, and waits no more; what becomes of it concerns nobody.
  bool abandoned = false;
  bool backlogged = false;  ///< in the AdmissionQueue; under the writer's mutex
  bool rationed = false;    ///< admitted while its shard was suspect; under the writer's mutex
  MonotonicTime queued_at{};
  /// Only for Submit: called by Wake instead of resuming a coroutine.
  std::shared_ptr<AppendCallback> callback;
  std::int64_t unreleased = 0;  ///< only for Submit: its charge against the memory budget, once it has an outcome
  std::shared_ptr<void> limit;  ///< only for Submit: the timer and stop callback of its context

  class Awaiter {
   public:
    explicit Awaiter(PendingAppend& append) : append_(append) {}
    Awaiter(const Awaiter&) = delete;
    Awaiter& operator=(const Awaiter&) = delete;
    /// A frame that goes while it waits is not resumed. As with an Event, no other thread may be waking it then.
    ~Awaiter() {
      if (waits_ != nullptr) append_.waiter_.compare_exchange_strong(waits_, nullptr);
    }
    bool await_ready() const { return append_.waiter_.load() == &append_; }
    /// Never inlined: clang 16 may then keep its locals in a frame that is gone (docs/adr/0002).
    template <class Promise>
    [[gnu::noinline]] bool await_suspend(std::coroutine_handle<Promise> handle,
                                         std::source_location where = std::source_location::current()) {
      internal::NoteWait(handle, nullptr, where);
      waits_ = handle.address();
      void* none = nullptr;
      // From here on another thread may resume the coroutine: nothing of this object is touched any more.
      return append_.waiter_.compare_exchange_strong(none, handle.address());
    }
    void await_resume() { waits_ = nullptr; }

   private:
    PendingAppend& append_;
    void* waits_ = nullptr;
  };

  /// co_await append.Answered() returns once Wake was called.
  Awaiter Answered() { return Awaiter(*this); }
  /// Resumes who waits, on this thread. Requires: the answer is set; called once.
  void Wake() {
    if (callback != nullptr) {
      limit = nullptr;
      return std::exchange(callback, nullptr)->OnAppendDone(*answer);
    }
    void* const waiter = waiter_.exchange(this);
    if (waiter != nullptr) std::coroutine_handle<>::from_address(waiter).resume();
  }

 private:
  std::atomic<void*> waiter_{nullptr};  ///< a coroutine; once woken, this append's own address
};
using PendingAppendPtr = std::shared_ptr<PendingAppend>;

/// Wakes answered appends by way of the executor, many with one piece of work, in the order of their answers. May go
/// at any time; what it was given is woken all the same. Thread safety: any thread.
class AnswerQueue {
 public:
  /// A serial queue wakes one append at a time; otherwise batches may run on several threads at once.
  explicit AnswerQueue(Executor& executor, bool serial = false) : state_(std::make_shared<State>(executor, serial)) {}
  /// `release` gets the sum of `unreleased` of each batch just before the batch is woken. Call it before any Push.
  void OnRelease(std::function<void(std::int64_t)> release) { state_->release = std::move(release); }
  void Push(PendingAppendPtr append);
  /// Waits until everything pushed before has been woken. Requires: a serial queue.
  Task<Status> Flush(OpContext context);

 private:
  struct State {
    State(Executor& e, bool s) : executor(e), serial(s) {}
    Executor& executor;
    const bool serial;
    std::function<void(std::int64_t)> release;
    std::mutex mutex;
    std::deque<PendingAppendPtr> answered;
    bool posted = false;
  };
  static void Run(const std::shared_ptr<State>& state);

  std::shared_ptr<State> state_;
};

}  // namespace lakestream
