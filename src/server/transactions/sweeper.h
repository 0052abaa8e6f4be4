#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "runtime/semaphore.h"
#include "server/core/limits.h"
#include "server/core/service.h"
#include "server/transactions/transaction_store.h"

namespace lakestream::server {
class TopicCache;
}

namespace lakestream::server::txn {

/// Ends what clients and crashed gateways have left: overdue transactions, unfinished decisions, entries without a
/// transaction, and idle IDs. It also bounds the number of IDs. The cluster view divides the work, but any gateway may
/// do any of it. Thread safety: any thread.
class Sweeper {
 public:
  /// Of the slots that this gateway sweeps, as of their last scans.
  struct Totals {
    std::int64_t ids = 0;
    std::int64_t open = 0;
    std::int64_t oldest_ms = 0;  ///< the age of the oldest open transaction
  };

  Sweeper(GatewayContext& gateway, TopicCache& topics, Background& background, Ledgers& ledgers,
          TransactionStore& store);

  void Start();
  /// Counts a new ID of the user. Errors: resource_exhausted, and the store's.
  Task<Status> Admit(OpContext context, int slot, std::string user);
  Totals totals() const;

 private:
  struct Census {
    MonotonicTime at = MonotonicTime::min();
    std::uint64_t hint = 0;
    std::map<std::string, std::int64_t> by_user;
    std::int64_t ids = 0;
    std::int64_t open = 0;
    std::int64_t oldest_started_ms = INT64_MAX;
    std::map<TransactionRef, MonotonicTime> open_since;  ///< when this gateway first saw each
  };

  bool Sweeps(int slot) const;
  bool IsDue(int slot, std::uint64_t hint) const;
  /// Counts the ID if the census is newer than `since` and shows room.
  bool TryAdmit(int slot, const std::string& user, MonotonicTime since);
  Task<void> SweepDueSlots(OpContext context);
  /// Does nothing if another call has done it since `since`.
  Task<Status> SweepSlot(OpContext context, int slot, MonotonicTime since);
  /// Deletes the IDs that have expired, and the oldest of users who have too many.
  Task<Status> DeleteIdle(OpContext context, std::vector<StoredTransaction> idle, Census& census);

  Task<void> SweepWatchedLedgers();
  /// Requires: the logs are on one shard.
  Task<Status> SweepLedgers(std::vector<LogId> logs, bool tidy);
  Task<Status> CloseIfEnded(TransactionRef transaction, std::vector<LogId> logs, bool overdue = false);

  GatewayContext& gateway_;
  TopicCache& topics_;
  Background& background_;
  Ledgers& ledgers_;
  TransactionStore& store_;
  const Duration interval_;
  const std::int64_t id_expiration_ms_;
  const std::int64_t ids_per_user_;  ///< in one slot
  Limit& ids_limit_;
  std::atomic<bool> view_changed_ = true;
  MonotonicTime all_ledgers_due_ = MonotonicTime::min();  ///< used only by SweepWatchedLedgers
  std::deque<AsyncMutex> scanning_;                       ///< by slot
  mutable Mutex mutex_;
  std::map<int, Census> census_ LS_GUARDED_BY(mutex_);  ///< by slot
};

}  // namespace lakestream::server::txn
