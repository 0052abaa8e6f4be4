#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <utility>

#include "server/core/shared_pool.h"

namespace lakestream::server {

/// Bounds the bytes of all requests that are being received or handled. Bytes count once they have arrived, so a
/// client cannot fill the pool by announcing large requests. Thread safety: any thread.
class RequestBudget {
 public:
  explicit RequestBudget(std::shared_ptr<SharedPool> pool) : pool_(std::move(pool)) {}

  /// Whether a connection may read more of a request of `size` bytes, for which it holds `lease`. A request that is
  /// admitted to the reserve is charged in full, so that it can finish. Incomplete requests could still fill the pool
  /// and never finish, so one connection at a time may overdraw it; `overdraft` says whether the caller is that one.
  bool MayRead(const PoolClient& client, SharedPool::Lease& lease, std::int64_t size, bool& overdraft) {
    if (overdraft || lease.amount() >= size || pool_->HasRoom(client)) return true;
    if (lease.TryGrow(size - lease.amount())) return true;
    overdraft = complete_ < pool_->limit() / 2 && !overdrawn_.exchange(true);
    return overdraft;
  }
  void EndOverdraft(bool& overdraft) {
    if (overdraft) overdrawn_ = false;
    overdraft = false;
  }

  /// Counts the part of the pool that whole requests hold.
  void AddComplete(std::int64_t bytes) { complete_ += bytes; }
  const std::shared_ptr<SharedPool>& pool() const { return pool_; }

 private:
  const std::shared_ptr<SharedPool> pool_;
  std::atomic<std::int64_t> complete_ = 0;
  std::atomic<bool> overdrawn_ = false;
};

}  // namespace lakestream::server
