#pragma once

#include "runtime/blocking_pool.h"

namespace lakestream::sim {

/// A pool whose work may block, in a simulation that stays deterministic (ADR 53). Each piece of work has a thread,
/// which runs only within a step of `executor`. The step ends when the thread waits for a condition variable, and
/// notifying that posts the next. The linker redirects those calls here, so the product has no hook for them.
///
/// The work must block in no other way on what the simulation does, and hold no other lock while it waits.
class LockstepThreads final : public BlockingPool {
 public:
  explicit LockstepThreads(Executor& executor) : executor_(executor) {}
  void Submit(Work work) override;

 private:
  Executor& executor_;
};

}  // namespace lakestream::sim
