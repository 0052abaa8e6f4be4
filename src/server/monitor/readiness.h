#pragma once

#include <atomic>
#include <cstdint>

#include "base/mutex.h"
#include "runtime/runtime.h"
#include "runtime/signal.h"

namespace lakestream {
class Deployment;
}

namespace lakestream::server {

/// Writes and deletes a small object in the WAL's store, within a few seconds. Errors: unavailable.
Task<Status> ProbeObjectStore(Runtime& runtime, Deployment& deployment, OpContext op);

/// Knows whether records can be stored, and warns when they cannot. The writer's own PUTs are the evidence. A probe is
/// written only after one of them has failed, or when somebody asks and there is no recent one.
/// Thread safety: any thread.
class Readiness {
 public:
  /// Evidence counts for `max_age`.
  Readiness(Runtime& runtime, Deployment& deployment, Duration max_age)
      : runtime_(runtime), deployment_(deployment), max_age_(max_age) {}

  /// Waits for a probe if the last success is too old. Errors: why records cannot be stored; those of `op`.
  Task<Status> Check(OpContext op);
  /// The last verdict, without a probe.
  bool failing() const;
  /// Ends when `op` is cancelled.
  Task<void> Run(OpContext op);

 private:
  /// `suspect`: the last verdict or write was a failure. `put_failed`: a write failed just now.
  Task<Status> ProbeDisk(OpContext op, bool suspect, bool put_failed);
  void Conclude(const Status& verdict);

  Runtime& runtime_;
  Deployment& deployment_;
  const Duration max_age_;
  std::int64_t refused_puts_ = 0;  ///< at the last probe; used only by Run

  mutable Mutex mutex_;
  Status verdict_ LS_GUARDED_BY(mutex_);
  MonotonicTime valid_until_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();
  std::atomic<bool> asked_ = false;  ///< since the last verdict; changed under the mutex
  Signal wake_{runtime_.executor};   ///< ends Run's sleep
  Signal concluded_{runtime_.executor};
};

}  // namespace lakestream::server
