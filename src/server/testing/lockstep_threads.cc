#include "server/testing/lockstep_threads.h"

#include <semaphore.h>

#include <condition_variable>
#include <map>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "base/mutex.h"

namespace lakestream::sim::lockstep {
namespace {

/// Not std::binary_semaphore, which can miss a release in libstdc++ 12.
class Turn {
 public:
  Turn() { sem_init(&semaphore_, 0, 0); }
  ~Turn() { sem_destroy(&semaphore_); }
  Turn(const Turn&) = delete;
  Turn& operator=(const Turn&) = delete;

  void Give() { sem_post(&semaphore_); }
  void Take() {
    while (sem_wait(&semaphore_) != 0) {
    }
  }

 private:
  sem_t semaphore_{};
};

/// Its thread keeps it alive, so one that is never resumed is leaked with the rest of a run that is stuck.
struct Strand : std::enable_shared_from_this<Strand> {
  explicit Strand(Executor& steps) : executor(steps) {}

  void PostStep() {
    executor.Post([self = shared_from_this()] {
      self->own_turn.Give();
      self->schedulers_turn.Take();
      if (self->ended) self->thread.join();
    });
  }

  Executor& executor;
  Turn own_turn;
  Turn schedulers_turn;
  bool ended = false;
  std::thread thread;
};

thread_local Strand* current_strand = nullptr;

/// Threads outside the simulation also notify condition variables.
class Waiters {
 public:
  /// Never destroyed, since static objects notify until the process ends.
  static Waiters& Get() {
    static auto* const kWaiters = new Waiters();
    return *kWaiters;
  }

  void Add(const std::condition_variable* condition, Strand* strand) {
    const MutexLock lock(mutex_);
    strands_.emplace(condition, strand);
  }

  void WakeAll(const std::condition_variable* condition) {
    const MutexLock lock(mutex_);
    const auto [first, end] = strands_.equal_range(condition);
    for (auto each = first; each != end; ++each) each->second->PostStep();
    strands_.erase(first, end);
  }

 private:
  Mutex mutex_;
  std::multimap<const std::condition_variable*, Strand*> strands_ LS_GUARDED_BY(mutex_);
};

}  // namespace

// The names by which the linker's --wrap redirects these members of std::condition_variable.
using Condition = std::condition_variable;
using Lock = std::unique_lock<std::mutex>;
void RealWait(Condition*, Lock&) __asm__("__real__ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE");
void WrappedWait(Condition* condition,
                 Lock& lock) __asm__("__wrap__ZNSt18condition_variable4waitERSt11unique_lockISt5mutexE");
void RealNotifyOne(Condition*) __asm__("__real__ZNSt18condition_variable10notify_oneEv");
void WrappedNotifyOne(Condition* condition) __asm__("__wrap__ZNSt18condition_variable10notify_oneEv");
void RealNotifyAll(Condition*) __asm__("__real__ZNSt18condition_variable10notify_allEv");
void WrappedNotifyAll(Condition* condition) __asm__("__wrap__ZNSt18condition_variable10notify_allEv");

void WrappedWait(Condition* condition, Lock& lock) {
  Strand* const strand = current_strand;
  if (strand == nullptr) return RealWait(condition, lock);
  Waiters::Get().Add(condition, strand);
  lock.unlock();
  strand->schedulers_turn.Give();
  strand->own_turn.Take();
  lock.lock();
}

void WrappedNotifyOne(Condition* condition) {
  Waiters::Get().WakeAll(condition);
  RealNotifyOne(condition);
}

void WrappedNotifyAll(Condition* condition) {
  Waiters::Get().WakeAll(condition);
  RealNotifyAll(condition);
}

}  // namespace lakestream::sim::lockstep

namespace lakestream::sim {

void LockstepThreads::Submit(Work work) {
  const auto strand = std::make_shared<lockstep::Strand>(executor_);
  strand->thread = std::thread([strand, work = std::move(work)]() mutable {
    strand->own_turn.Take();
    lockstep::current_strand = strand.get();
    work();
    work = nullptr;
    strand->ended = true;
    strand->schedulers_turn.Give();
  });
  strand->PostStep();
}

}  // namespace lakestream::sim
