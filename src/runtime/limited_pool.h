#pragma once

#include <deque>
#include <memory>
#include <utility>

#include "base/mutex.h"
#include "runtime/blocking_pool.h"

namespace lakestream {

/// Runs jobs on another pool, in order and at most `limit` at once, so that they leave cores to other work. A job must
/// not wait for a later one. Jobs still run after this is destroyed. Thread safety: any thread.
class LimitedPool final : public BlockingPool {
 public:
  /// Requires: limit > 0.
  LimitedPool(BlockingPool& pool, int limit) : pool_(pool), limit_(limit) {}

  void Submit(Work work) override {
    {
      const MutexLock lock(queue_->mutex);
      queue_->jobs.push_back(std::move(work));
      if (queue_->runners == limit_) return;
      ++queue_->runners;
    }
    pool_.Submit([queue = queue_] {
      while (Work job = queue->TakeOrLeave()) job();
    });
  }
  int workers() const override { return limit_; }

 private:
  struct Queue {
    Work TakeOrLeave() {
      const MutexLock lock(mutex);
      if (jobs.empty()) {
        --runners;
        return nullptr;
      }
      Work job = std::move(jobs.front());
      jobs.pop_front();
      return job;
    }

    Mutex mutex;
    std::deque<Work> jobs LS_GUARDED_BY(mutex);
    int runners LS_GUARDED_BY(mutex) = 0;
  };

  BlockingPool& pool_;
  const int limit_;
  const std::shared_ptr<Queue> queue_ = std::make_shared<Queue>();
};

}  // namespace lakestream
