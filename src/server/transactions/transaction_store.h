#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/mutex.h"
#include "server/transactions/ledgers.h"
#include "server/transactions/rules.h"

namespace lakestream::server::txn {

struct StoredTransaction {
  std::string digest;
  TransactionRecord record = {};
  std::optional<std::int64_t> version = std::nullopt;  ///< nothing if there is no record

  TransactionRef ref() const { return {digest, record.number}; }
};

/// A ruling, and the record as it was left.
struct Ruled {
  Ruling ruling;
  StoredTransaction stored;
};

/// Changes the records of transactional IDs, and carries out their decisions. Every step is a compare-and-set that any
/// gateway may make, so there is no owner. Errors: corrupt, unimplemented, and the store's; after any error, the change
/// may yet be made. Thread safety: any thread.
class TransactionStore {
 public:
  using Rule = std::function<Ruling(TransactionRecord&, const Moment&)>;
  using Visitor = std::function<void(StoredTransaction)>;

  struct Stats {
    std::atomic<std::int64_t> committed = 0;
    std::atomic<std::int64_t> aborted = 0;
    std::atomic<std::int64_t> timed_out = 0;  ///< of the aborted
  };

  TransactionStore(Background& background, Ledgers& ledgers) : background_(background), ledgers_(ledgers) {}

  Task<Result<StoredTransaction>> Read(OpContext context, std::string digest);
  /// Visits the slot's records. Those that cannot be decoded are logged and skipped.
  Task<Status> Scan(OpContext context, int slot, const Visitor& visit);
  /// Applies the rule to the current record until it answers, needs an ID, or its change is stored. A decision is then
  /// carried out in the background. The rule may also see stale records, but the result is never from one.
  Task<Result<Ruled>> Change(OpContext context, std::string digest, Rule rule);
  Task<Result<Ruled>> Enlist(OpContext context, std::string digest, EnlistParams params);

  /// Waits until readers see the decision. Requires: the transaction is ending.
  Task<Status> AwaitClosed(OpContext context, const StoredTransaction& stored);
  /// How the transaction has ended; kNone if it is open. An overdue one is aborted, and with `force` any open one.
  /// `overdue` says that the caller has measured the whole timeout itself.
  /// Requires: an entry or pending offsets of the transaction have been seen.
  Task<Result<TransactionOutcome>> Resolve(OpContext context, TransactionRef transaction, bool force,
                                           bool overdue = false);
  /// Marks the transaction's offsets for the group as committed, or deletes them. Requires: it is decided so.
  Task<Status> CloseOffsets(OpContext context, std::string group_digest, TransactionRef transaction, bool commit);

  const Stats& stats() const { return stats_; }

 private:
  struct Finishing {
    explicit Finishing(Executor& executor) : closed(executor), idle(executor) {}
    Future<Status> closed;
    Future<Status> idle;
  };

  Task<Result<Moment>> Now(OpContext context);
  /// Starts to finish the transaction, unless this gateway is doing so.
  Finishing Finish(const StoredTransaction& stored);
  Task<void> RunFinish(StoredTransaction stored, Finishing finishing);
  Task<Status> CloseAll(const StoredTransaction& stored);

  Background& background_;
  Ledgers& ledgers_;
  Stats stats_;
  Mutex mutex_;
  std::optional<std::string> restore_ LS_GUARDED_BY(mutex_);  ///< constant, since a restore fences running processes
  std::map<TransactionRef, Finishing> finishing_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server::txn
