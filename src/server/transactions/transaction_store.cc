#include "server/transactions/transaction_store.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/invariant.h"
#include "base/try.h"
#include "meta/iterators.h"
#include "meta/record_update.h"
#include "runtime/when_all.h"
#include "server/transactions/keys.h"

namespace lakestream::server::txn {
namespace {

constexpr int kScanPageTransactions = 256;
constexpr std::size_t kConcurrentCloses = 1024;

Result<StoredTransaction> DecodeStoredTransaction(const MetadataRecord& stored) {
  LS_ASSIGN(TransactionRecord record, DecodeTransaction(stored.value.span(), stored.key));
  std::string digest = DigestOf(record.id);
  if (TransactionKey(digest).key != stored.key) return Corrupt("a record has another ID's key").With("key", stored.key);
  return StoredTransaction{std::move(digest), std::move(record), stored.version};
}

}  // namespace

Task<Result<StoredTransaction>> TransactionStore::Read(OpContext context, std::string digest) {
  const RecordKey at = TransactionKey(digest);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await background_.metadata.Get(std::move(context), at.partition, at.key));
  if (stored) co_return DecodeStoredTransaction(*stored);
  StoredTransaction none;
  none.digest = std::move(digest);
  co_return none;
}

Task<Status> TransactionStore::Scan(OpContext context, int slot, const Visitor& visit) {
  auto records = IterateRecords(background_.metadata, context, TransactionsOfSlot(slot), kScanPageTransactions)
                     .WithPageTimeout(background_.runtime.clock, kStepTimeout);
  while (!records.done()) {
    LS_CO_ASSIGN(const std::vector<MetadataRecord> page, co_await records.NextPage());
    for (const MetadataRecord& record : page) {
      Result<StoredTransaction> stored = DecodeStoredTransaction(record);
      background_.Report(stored.status());
      if (stored.ok()) visit(*std::move(stored));
    }
    if (!records.done()) co_await Yield(background_.runtime);
  }
  co_return OkStatus();
}

Task<Result<Moment>> TransactionStore::Now(OpContext context) {
  background_.clock.NoteUse();
  {
    const MutexLock lock(mutex_);
    if (restore_) co_return Moment{background_.NowMs(), *restore_};
  }
  const std::string key(kRestoreKey);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await background_.metadata.Get(context, Partition::OfKey(key), key));
  const MutexLock lock(mutex_);
  restore_ = stored ? stored->value.text() : std::string_view();
  co_return Moment{background_.NowMs(), *restore_};
}

Task<Result<Ruled>> TransactionStore::Change(OpContext context, std::string digest, Rule rule) {
  const RecordKey at = TransactionKey(digest);
  bool must_read = false;
  for (int attempt = 0;; ++attempt) {
    Ruled ruled;
    StoredTransaction& stored = ruled.stored;
    const ReadAnswer remembered = must_read ? ReadAnswer() : background_.writes.Find(at.key);
    if (remembered) {
      LS_CO_ASSIGN(stored, DecodeStoredTransaction(*remembered));
    } else {
      LS_CO_ASSIGN(stored, co_await Read(context, digest));
    }
    LS_CO_ASSIGN(const Moment moment, co_await Now(context));
    const bool was_open = stored.record.state == TransactionState::kOpen;
    ruled.ruling = rule(stored.record, moment);
    // A decision is final, so even a stale record may start this.
    if (ruled.ruling.action == Ruling::Action::kFinishFirst) {
      const Finishing finishing = Finish(stored);
      LS_CO_TRY(co_await finishing.idle.Ready(context));
      LS_CO_TRY(finishing.idle.value());
      continue;
    }
    must_read = true;
    // Without a write, nothing would show that the record has changed since.
    if (remembered && ruled.ruling.action != Ruling::Action::kWrite) continue;
    if (ruled.ruling.action == Ruling::Action::kWrite) {
      stored.record.changed_ms = moment.now_ms;
      const Result<WriteAnswer> written =
          co_await background_.writes.Replace(context, at, EncodeTransaction(stored.record), stored.version);
      if (IsConflict(written.status())) {
        LS_CO_TRY(co_await background_.Pause(context, attempt));
        continue;
      }
      LS_CO_TRY(written.status());
      stored.version = written->version;
      if (was_open && stored.record.state == TransactionState::kEnding) {
        ++(stored.record.outcome == TransactionOutcome::kCommit ? stats_.committed : stats_.aborted);
      }
    }
    if (ruled.ruling.error == ErrorCode::kNone && stored.record.state == TransactionState::kEnding) Finish(stored);
    co_return ruled;
  }
}

Task<Result<Ruled>> TransactionStore::Enlist(OpContext context, std::string digest, EnlistParams params) {
  return Change(std::move(context), std::move(digest),
                [params = std::move(params)](TransactionRecord& record, const Moment& moment) {
                  return txn::Enlist(record, moment, params);
                });
}

Task<Result<TransactionOutcome>> TransactionStore::Resolve(OpContext context, TransactionRef transaction, bool force,
                                                           bool overdue) {
  Rule expire = [number = transaction.number, force = force || overdue](
                    TransactionRecord& record, const Moment& moment) { return Expire(record, moment, number, force); };
  LS_CO_ASSIGN(const Ruled ruled, co_await Change(std::move(context), transaction.digest, std::move(expire)));
  if (ruled.ruling.action == Ruling::Action::kWrite && !force) {
    ++stats_.timed_out;
    LogMessage(
        LogLevel::kWarning, "aborted a transaction",
        DeadlineExceeded("its producer did not end it in time").With("transactional_id", ruled.stored.record.id));
  }
  co_return OutcomeOf(ruled.stored.record, transaction.number);
}

TransactionStore::Finishing TransactionStore::Finish(const StoredTransaction& stored) {
  LS_INVARIANT(stored.record.state == TransactionState::kEnding, "only a decided transaction's entries are closed");
  const MutexLock lock(mutex_);
  const auto [at, added] = finishing_.try_emplace(stored.ref(), background_.runtime.executor);
  if (added && !background_.work.Spawn(RunFinish(stored, at->second))) {
    at->second.closed.Set(Cancelled("the gateway is stopping"));
    at->second.idle.Set(Cancelled("the gateway is stopping"));
  }
  return at->second;
}

Task<Status> TransactionStore::AwaitClosed(OpContext context, const StoredTransaction& stored) {
  const Finishing finishing = Finish(stored);
  LS_CO_TRY(co_await finishing.closed.Ready(std::move(context)));
  co_return finishing.closed.value();
}

Task<void> TransactionStore::RunFinish(StoredTransaction stored, Finishing finishing) {
  const TransactionRef transaction = stored.ref();
  Status status = co_await CloseAll(stored);
  finishing.closed.Set(status);
  if (status.ok()) {
    MakeIdle(stored.record, background_.NowMs());
    const Result<WriteAnswer> written = co_await background_.writes.Replace(
        background_.Step(), TransactionKey(stored.digest), EncodeTransaction(stored.record), stored.version);
    // Nothing else changes a record that is ending.
    if (!IsConflict(written.status())) status = written.status();
  }
  background_.Report(status.With("transactional_id", stored.record.id));
  {
    const MutexLock lock(mutex_);
    finishing_.erase(transaction);
  }
  finishing.idle.Set(status);
}

// A failed shard does not keep the others' entries open.
Task<Status> TransactionStore::CloseAll(const StoredTransaction& stored) {
  const TransactionRecord& record = stored.record;
  const bool commit = record.outcome == TransactionOutcome::kCommit;
  Status failure;
  std::vector<Task<Status>> closes;
  for (const std::string& group : record.groups) {
    closes.push_back(CloseOffsets(background_.Step(), group, stored.ref(), commit));
  }
  for (std::size_t next = 0; next < record.logs.size() || !closes.empty(); closes.clear()) {
    for (; next < record.logs.size() && closes.size() < kConcurrentCloses; ++next) {
      closes.push_back(ledgers_.Close(background_.work.context(), record.logs[next], stored.ref(), commit));
    }
    const std::vector<Status> results = co_await WhenAll(background_.runtime, std::move(closes));
    for (const Status& result : results) {
      // What an idle transaction has left behind counts as aborted, so a damaged record need not block an abort.
      if (!commit && result.code() == StatusCode::kCorrupt) {
        background_.Report(result);
      } else if (!result.ok()) {
        failure = result;
      }
    }
  }
  co_return failure;
}

Task<Status> TransactionStore::CloseOffsets(OpContext context, std::string group_digest, TransactionRef transaction,
                                            bool commit) {
  MetadataStore& metadata = background_.metadata;
  const RecordKey at = PendingOffsetsKey(group_digest, transaction.digest);
  for (int attempt = 0;; ++attempt) {
    ReadAnswer stored = attempt == 0 ? background_.writes.Find(at.key) : ReadAnswer();
    const bool remembered = stored.has_value();
    if (!remembered) {
      LS_CO_ASSIGN(stored, co_await metadata.Get(context, at.partition, at.key));
    }
    if (!stored) co_return OkStatus();
    LS_CO_ASSIGN(PendingOffsetsRecord pending, DecodePendingOffsets(stored->value.span(), stored->key));
    if (pending.transaction != transaction || pending.committed) {
      if (remembered) continue;
      co_return OkStatus();
    }
    Status written;
    if (commit) {
      pending.committed = true;
      written =
          (co_await background_.writes.Replace(context, at, EncodePendingOffsets(pending), stored->version)).status();
    } else {
      written = co_await DeleteRecord(metadata, context, at, stored->version);
    }
    if (!IsConflict(written) && written.code() != StatusCode::kIndeterminate) co_return written;
    LS_CO_TRY(co_await background_.Pause(context, attempt));
  }
}

}  // namespace lakestream::server::txn
