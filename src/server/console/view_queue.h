#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "base/try.h"
#include "server/core/fair_queue.h"

namespace lakestream::server::console {

/// Limits how many views run at a time. One user gets at most half of the turns, because a view keeps its turn while it
/// waits for a store or for the user's share of a pool. Thread safety: any thread.
class ViewQueue {
 public:
  /// Ends when it is destroyed, which must be before the queue is.
  struct Turn {
    std::shared_ptr<FairQueue> user_queue;
    FairQueue::Turn of_user;
    FairQueue::Turn of_all;
  };

  /// Requires: turns >= 2.
  ViewQueue(Executor& executor, int turns) : executor_(executor), user_turns_(turns / 2), all_(executor, turns) {}

  /// Errors: cancelled, deadline_exceeded.
  Task<Result<Turn>> Acquire(OpContext context, std::string user) {
    Turn turn;
    turn.user_queue = QueueOf(user);
    LS_CO_ASSIGN(turn.of_user, co_await turn.user_queue->Acquire(context, user));
    LS_CO_ASSIGN(turn.of_all, co_await all_.Acquire(context, user));
    co_return turn;
  }

 private:
  std::shared_ptr<FairQueue> QueueOf(const std::string& user) {
    const MutexLock lock(mutex_);
    std::erase_if(users_, [](const auto& entry) { return entry.second.expired(); });
    std::weak_ptr<FairQueue>& known = users_[user];
    std::shared_ptr<FairQueue> queue = known.lock();
    if (queue == nullptr) known = queue = std::make_shared<FairQueue>(executor_, user_turns_);
    return queue;
  }

  Executor& executor_;
  const int user_turns_;
  FairQueue all_;
  Mutex mutex_;
  std::map<std::string, std::weak_ptr<FairQueue>> users_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server::console
