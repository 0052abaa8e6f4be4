#include "server/produce/transactional_batches.h"

#include <algorithm>
#include <utility>

#include "kafka/records/stamp.h"
#include "runtime/when_all.h"
#include "server/cluster/membership.h"
#include "server/transactions/keys.h"
#include "server/transactions/transaction_store.h"
#include "server/transactions/transactions.h"

namespace lakestream::server {
namespace {

using kafka::protocol::ErrorCode;

constexpr std::size_t kConcurrentOpenings = 256;

constexpr KafkaError kNotInTransaction{ErrorCode::kInvalidTxnState, "the partition is not part of an open transaction"};

using BatchList = std::vector<TransactionalBatch*>;

KafkaError EnlistError(ProduceContext& context, const Result<txn::Ruled>& ruled) {
  if (!ruled.ok()) {
    context.ReportFailure(ruled.status());
    return ProduceError(ruled.status().As(StatusCode::kUnavailable));
  }
  switch (ruled->ruling.error) {
    case ErrorCode::kProducerFenced:
      return {ErrorCode::kInvalidProducerEpoch, "the transaction has ended or timed out, or the producer was replaced"};
    case ErrorCode::kInvalidTxnState: return kNotInTransaction;
    default: return {ruled->ruling.error};
  }
}

ProducerEpoch ProducerOf(const TransactionalBatch& batch) {
  return {batch.valid.info.producer_id, batch.valid.info.epoch};
}

Task<bool> OpenEntryOf(OpContext op, const PoolClient& client, TransactionalBatch& batch, LedgerEntry wanted) {
  const OpenedEntry opened = co_await batch.partition.OpenEntry(std::move(op), client, std::move(wanted));
  batch.error = opened.error;
  batch.entry = opened.entry;
  co_return true;
}

/// Its error is left to the request with the partition's batch, which opens the entry again.
Task<bool> OpenEntryEarly(OpContext op, const PoolClient& client, KafkaPartition partition, LedgerEntry wanted) {
  (void)co_await partition.OpenEntry(std::move(op), client, std::move(wanted));
  co_return true;
}

/// The other partitions of the topic that this gateway leads, and that are in the transaction but have neither an entry
/// nor a waiting batch. librdkafka sends their batches five at a time, and each five would otherwise wait for their own
/// openings.
std::vector<KafkaPartition> AwaitedPartitions(const SubmissionOrder& order, std::uint64_t connection,
                                              const KafkaPartition& first, const TransactionRecord& record) {
  std::vector<KafkaPartition> awaited;
  for (const LogId log : first.topic().stream.logs) {
    if (awaited.size() == kConcurrentOpenings) break;
    if (!std::ranges::binary_search(record.logs, log) || order.Has(connection, log)) continue;
    KafkaPartition partition = first.Sibling(log);
    if (!partition.OpenWriter(ZoneOfProducer(record.producer.id)) || !partition.Leads()) continue;
    const std::optional<TransactionEntry> entry = partition.FindEntry(record.producer.id);
    if (!entry || entry->number != record.number) awaited.push_back(std::move(partition));
  }
  return awaited;
}

// A batch may be stamped only if its transaction was seen open after its entry existed. Whoever ends the transaction
// then finds the entry.
Task<KafkaError> Join(ProduceContext& context, SubmissionOrder& order, const RequestContext& request, OpContext op,
                      std::string digest, const BatchList& batches) {
  txn::TransactionStore& store = context.transactions.store();
  txn::EnlistParams params{.producer = ProducerOf(*batches.front()),
                           .add = request.version() >= kFirstProduceThatEnlists};
  for (TransactionalBatch* batch : batches) {
    params.logs.push_back(batch->partition.log());
    batch->entry = batch->partition.FindEntry(params.producer.id);
  }
  const Result<txn::Ruled> enlisted = co_await store.Enlist(op, digest, params);
  if (const KafkaError error = EnlistError(context, enlisted); error.code != ErrorCode::kNone) co_return error;

  const TransactionRecord& record = enlisted->stored.record;
  const LedgerEntry wanted{enlisted->stored.ref(), record.producer.id, record.started_ms, record.deadline_ms()};
  const PoolClient& client = *request.session().client;
  BatchList lacking = batches;
  std::erase_if(lacking, [&](const auto* batch) { return batch->entry && batch->entry->number == record.number; });
  if (lacking.empty()) co_return KafkaError();
  std::vector<Task<bool>> openings;
  const std::uint64_t connection = request.session().connection_id;
  const bool opens_early = !params.add && record.logs.size() > batches.size() && order.TryBeginEarlyOpening(connection);
  if (opens_early) {
    for (KafkaPartition& partition : AwaitedPartitions(order, connection, batches.front()->partition, record)) {
      openings.push_back(OpenEntryEarly(op, client, std::move(partition), wanted));
    }
  }
  for (TransactionalBatch* batch : lacking) {
    openings.push_back(OpenEntryOf(op, client, *batch, wanted));
    if (openings.size() < kConcurrentOpenings && batch != lacking.back()) continue;
    co_await WhenAll(context.runtime, std::move(openings));
    openings.clear();
  }
  if (opens_early) order.EndEarlyOpening(connection);
  params.add = false;
  const Result<txn::Ruled> confirmed = co_await store.Enlist(op, digest, params);
  if (const KafkaError error = EnlistError(context, confirmed); error.code != ErrorCode::kNone) co_return error;
  co_return confirmed->stored.ref() == wanted.transaction ? KafkaError() : kNotInTransaction;
}

}  // namespace

std::vector<SubmissionOrder::EventPtr> SubmissionOrder::Enter(std::uint64_t connection,
                                                              const std::vector<TransactionalBatch>& batches,
                                                              const EventPtr& submitted) {
  std::vector<EventPtr> earlier;
  const MutexLock lock(mutex_);
  for (const TransactionalBatch& batch : batches) {
    EventPtr previous = std::exchange(last_[{connection, batch.partition.log()}], submitted);
    if (previous != nullptr && previous != submitted) earlier.push_back(std::move(previous));
  }
  return earlier;
}

void SubmissionOrder::Leave(std::uint64_t connection, const std::vector<TransactionalBatch>& batches,
                            const EventPtr& submitted) {
  submitted->Set();
  const MutexLock lock(mutex_);
  for (const TransactionalBatch& batch : batches) {
    const auto found = last_.find({connection, batch.partition.log()});
    if (found != last_.end() && found->second == submitted) last_.erase(found);
  }
}

bool SubmissionOrder::Has(std::uint64_t connection, LogId log) const {
  const MutexLock lock(mutex_);
  return last_.contains({connection, log});
}

bool SubmissionOrder::TryBeginEarlyOpening(std::uint64_t connection) {
  const MutexLock lock(mutex_);
  return opening_early_.insert(connection).second;
}

void SubmissionOrder::EndEarlyOpening(std::uint64_t connection) {
  const MutexLock lock(mutex_);
  opening_early_.erase(connection);
}

Task<void> JoinTransaction(ProduceContext& context, SubmissionOrder& order, const RequestContext& request, OpContext op,
                           std::optional<std::string> transactional_id, std::vector<TransactionalBatch>& batches) {
  const bool allowed =
      transactional_id && request.Allowed(AclOperation::kWrite, ResourceType::kTransactionalId, *transactional_id);
  BatchList joining;
  for (TransactionalBatch& batch : batches) {
    if (!allowed) {
      batch.error = {ErrorCode::kTransactionalIdAuthorizationFailed};
    } else if (ProducerOf(batch) != ProducerOf(batches.front())) {
      batch.error = {ErrorCode::kInvalidRecord, "the transactional batches of a request must have one producer"};
    } else if (!batch.partition.Leads()) {
      batch.error = kOtherLeader;
      context.gateway.membership.RequestRefresh();
    } else {
      joining.push_back(&batch);
    }
  }
  if (joining.empty()) co_return;
  const std::string digest = txn::DigestOf(transactional_id.value_or(""));
  const KafkaError error = co_await Join(context, order, request, op, digest, joining);
  for (TransactionalBatch* batch : joining) {
    if (error.code != ErrorCode::kNone) batch->error = error;
    if (batch->error.code != ErrorCode::kNone || !batch->entry) continue;
    batch->valid.bytes = kafka::Stamped(batch->valid.bytes.span(), kFirstStamp + batch->entry->serial);
  }
}

}  // namespace lakestream::server
