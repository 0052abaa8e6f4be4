#pragma once

#include <cstdint>
#include <memory>
#include <mutex>

#include "runtime/runtime.h"

namespace lakestream::server {

/// Bounds the record bytes of responses that are being read or sent. Grants shrink as the pool fills up, so that a few
/// slow clients cannot take all of it. Thread safety: any thread.
class FetchMemory : public std::enable_shared_from_this<FetchMemory> {
 public:
  /// Returns its bytes to the pool when it is destroyed.
  class Grant {
   public:
    Grant(std::shared_ptr<FetchMemory> pool, std::int64_t bytes) : pool_(std::move(pool)), bytes_(bytes) {}
    Grant(const Grant&) = delete;
    Grant& operator=(const Grant&) = delete;
    ~Grant() { Resize(0); }

    std::int64_t bytes() const { return bytes_; }
    /// Sets the size to what was read. That exceeds the grant if the first batch did.
    void Resize(std::int64_t bytes);

   private:
    const std::shared_ptr<FetchMemory> pool_;
    std::int64_t bytes_;
  };

  FetchMemory(Runtime& runtime, std::int64_t limit) : runtime_(runtime), limit_(limit) {}

  /// Grants 1 to `wanted` bytes. Null if the pool stays full until the context ends.
  Task<std::shared_ptr<Grant>> Acquire(OpContext context, std::int64_t wanted);
  std::int64_t used() const;

 private:
  Runtime& runtime_;
  const std::int64_t limit_;
  mutable std::mutex mutex_;
  std::int64_t used_ = 0;         ///< guarded by mutex_
  std::shared_ptr<Event> freed_;  ///< guarded by mutex_; null if nobody waits
};

}  // namespace lakestream::server
