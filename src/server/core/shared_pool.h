#pragma once

#include <atomic>
#include <cstdint>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/mutex.h"
#include "base/spare_node.h"
#include "runtime/runtime.h"

namespace lakestream::server {

class Limit;

/// Whom a pool charges. Pools are shared among users first, and then among a user's connections.
struct PoolClient {
  std::string user;
  std::uint64_t connection = 0;
};
using PoolClientPtr = std::shared_ptr<const PoolClient>;

/// Bytes or permits that all clients share (docs/adr/0030-shared-pools.md). Anyone may use the pool up to its limit.
/// Once it is full, clients that hold little are served at once from a reserve, and the others wait, the user that
/// holds least first. Thread safety: any thread.
class SharedPool {
 public:
  struct Options {
    std::int64_t limit = 1;
    std::int64_t reserve = 0;  ///< in addition to the limit
    /// Grants any amount while the pool is below its limit. For pools that may never empty, where a large amount would
    /// otherwise wait forever.
    bool overshoot = false;
  };

  /// An amount that one client holds until the lease is destroyed. Thread safety: none.
  class Lease {
   public:
    /// Belongs to no pool, and cannot grow.
    Lease() = default;
    /// Starts empty.
    Lease(std::shared_ptr<SharedPool> pool, PoolClientPtr client);
    Lease(Lease&& other) noexcept;
    Lease& operator=(Lease&& other) noexcept;
    ~Lease() { Resize(0); }

    std::int64_t amount() const { return amount_; }
    /// Adds `more` if the client may have it now.
    bool TryGrow(std::int64_t more);
    /// Waits for `more`. Leases that wait must hold nothing, or they could wait for each other.
    /// Errors: cancelled, deadline_exceeded.
    Task<Status> Grow(OpContext context, std::int64_t more);
    /// Sets the amount whatever the limit: for memory that is already in use.
    void Resize(std::int64_t amount);

   private:
    friend class SharedPool;

    std::shared_ptr<SharedPool> pool_;
    PoolClientPtr client_;
    std::int64_t amount_ = 0;
    std::int64_t reserved_ = 0;  ///< the part that came from the reserve
  };

  /// `reached` outlives every attempt to grow a lease.
  SharedPool(Runtime& runtime, Limit& reached, Options options)
      : runtime_(runtime), reached_(reached), options_(options) {}

  std::int64_t limit() const { return options_.limit; }
  std::int64_t used() const { return used_ + reserve_used_; }
  bool full() const { return used_ >= options_.limit; }
  Limit& reached() const { return reached_; }

  /// Whether the pool is not full, and what is free is not needed for another user's share.
  bool HasRoom(const PoolClient& client) const;
  /// Whether the user holds at least an equal share of the limit.
  bool UserHasShare(const PoolClient& client) const;
  /// Whether the pool is full, the user has its share, and the connection holds at least the user's average.
  bool ExceedsShare(const PoolClient& client) const;
  /// Whether the client exceeds its share while another user cannot get its own.
  bool CrowdsOut(const PoolClient& client) const;

 private:
  struct Waiter;
  struct User {
    std::int64_t held = 0;
    std::unordered_map<std::uint64_t, std::int64_t> connections;  ///< what each holds; never 0
    std::list<Waiter*> waiters;                                   ///< oldest first
    std::uint64_t last_turn = 0;
  };

  /// Both return whether the waiter has its amount.
  bool Enqueue(Waiter& waiter);
  bool Dequeue(Waiter& waiter);
  void GrantWaitersLocked() LS_REQUIRES(mutex_);
  void RemoveWaiterLocked(User& user, const Waiter& waiter) LS_REQUIRES(mutex_);
  /// `reserved` is the part of `change` that concerns the reserve.
  void ChargeLocked(Lease& lease, std::int64_t change, std::int64_t reserved) LS_REQUIRES(mutex_);

  bool FitsLocked(std::int64_t amount) const LS_REQUIRES(mutex_);
  bool FitsReserveLocked(const PoolClient& client, std::int64_t amount) const LS_REQUIRES(mutex_);
  bool MustYieldLocked(const PoolClient& client) const LS_REQUIRES(mutex_);
  bool ExceedsShareLocked(const PoolClient& client, std::int64_t min_users) const LS_REQUIRES(mutex_);
  std::int64_t ShareLocked(std::int64_t min_users) const LS_REQUIRES(mutex_);
  const User& FindLocked(const PoolClient& client) const LS_REQUIRES(mutex_);

  Runtime& runtime_;
  Limit& reached_;
  const Options options_;
  // Written under mutex_.
  std::atomic<std::int64_t> used_ = 0;  ///< without the reserve
  std::atomic<std::int64_t> reserve_used_ = 0;

  mutable Mutex mutex_;
  std::map<std::string, User> users_ LS_GUARDED_BY(mutex_);  ///< those that hold or wait
  SpareNode<std::map<std::string, User>> spare_user_ LS_GUARDED_BY(mutex_);
  SpareNode<decltype(User::connections)> spare_connection_ LS_GUARDED_BY(mutex_);
  std::vector<User*> waiting_ LS_GUARDED_BY(mutex_);
  std::uint64_t turns_ LS_GUARDED_BY(mutex_) = 0;
  /// TryGrow has just refused a user below its share.
  MonotonicTime starved_until_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();
};

}  // namespace lakestream::server
