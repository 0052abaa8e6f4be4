#pragma once

#include <memory>
#include <stop_token>
#include <utility>

#include "base/mutex.h"
#include "runtime/event.h"

namespace lakestream {

/// Tells waiters that some state has changed, any number of times. Thread safety: any thread.
///
/// Change the state, and then call Set. A waiter takes a ticket before it reads the state, or while it still holds the
/// state's lock. It then sees the change or is woken, even if Set comes before the wait begins:
///
///     while (true) {
///       const Signal::Ticket changed = signal.Next();
///       if (Ready()) break;
///       LS_CO_TRY(co_await changed.WaitFor(context));
///     }
class Signal {
 public:
  /// Set for good by the first Signal::Set after it was taken. It may outlive the signal.
  class Ticket {
   public:
    /// An empty ticket, which cannot be waited for.
    Ticket() = default;
    explicit operator bool() const { return event_ != nullptr; }

    /// co_await gives ok once the ticket is set; otherwise cancelled or deadline_exceeded.
    Event::Awaiter WaitFor(OpContext context) const { return event_->WaitFor(std::move(context)); }

   private:
    friend class Signal;
    explicit Ticket(std::shared_ptr<Event> event) : event_(std::move(event)) {}
    std::shared_ptr<Event> event_;
  };

  explicit Signal(Executor& executor) : executor_(executor) {}

  /// Allocates only for the first ticket after a Set.
  [[nodiscard]] Ticket Next();
  /// A ticket in the form of a token, for cancelling another wait. Its stop callbacks run inside Set.
  [[nodiscard]] std::stop_token NextToken();
  /// Sets every ticket taken so far. Waiters resume on the executor, so the caller may hold a lock.
  void Set();

 private:
  Executor& executor_;
  Mutex mutex_;
  std::shared_ptr<Event> event_ LS_GUARDED_BY(mutex_);
  std::stop_source source_ LS_GUARDED_BY(mutex_){std::nostopstate};
};

}  // namespace lakestream
