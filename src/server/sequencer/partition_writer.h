#pragma once

#include <atomic>
#include <cstddef>
#include <memory>

#include "base/mutex.h"
#include "server/sequencer/claim.h"
#include "server/sequencer/pending_batch.h"
#include "server/sequencer/produce_context.h"

namespace lakestream::server {

/// Appends to one partition. Any gateway appends plain batches. Idempotent ones go through a Claim, whose actions this
/// class performs. There must be only one for a partition, because two claims under one owner token would not exclude
/// each other. Thread safety: any thread.
class PartitionWriter final : public std::enable_shared_from_this<PartitionWriter>, private SequencerHost {
 public:
  PartitionWriter(ProduceContext& context, LogId log);

  /// Batches are stored in call order. The client that starts a claim is charged for the memory of its producers.
  void Append(const PoolClient& client, std::shared_ptr<PendingBatch> pending);
  /// Call it before each batch. Returns whether the batch probably needs a write lease or a claim first.
  bool NoteUse(bool idempotent);

  bool Leads() const override;
  Task<Result<ProducerTable>> DescribeProducers();
  /// Releases the partition if this gateway no longer leads it.
  void OnViewChanged();
  void OnDeleted();
  /// Later responses report at least this log start.
  void NoteLogStart(Offset start);

 private:
  friend class PendingBatch;

  bool Deleted() const override { return deleted_; }
  bool OwnerAlive() const override;
  bool MemoryIsFull() const override { return context_.producer_memory->full(); }
  bool TryChargeProducer() override;
  void ChargeProducers(std::size_t total) override;

  /// Every call of `claim_` gets this step, and is followed by Apply.
  SequencerStep& BeginStep() LS_REQUIRES(mutex_);
  void Apply() LS_REQUIRES(mutex_);
  Status Submit(const std::shared_ptr<PendingBatch>& pending, std::shared_ptr<AppendLane> lane);
  void OnAppended(PendingBatch& pending, const Result<LogEntryHeader>& header) LS_REQUIRES(mutex_);

  static Task<void> Run(std::shared_ptr<PartitionWriter> self);
  Task<Result<ClaimResult>> Perform(ClaimAction action);
  Task<Result<ClaimResult>> ReadRecord();

  ProduceContext& context_;
  const LogId log_;
  const std::shared_ptr<CallbackFence> fence_;
  std::atomic<bool> deleted_ = false;

  mutable Mutex mutex_;
  Claim claim_ LS_GUARDED_BY(mutex_);
  SequencerStep step_ LS_GUARDED_BY(mutex_);  ///< reused, to spare its allocations
  std::shared_ptr<const SequencerOwner> owner_ LS_GUARDED_BY(mutex_);
  std::shared_ptr<AppendLane> lane_ LS_GUARDED_BY(mutex_);
  std::shared_ptr<Event> wake_ LS_GUARDED_BY(mutex_);
  PoolClientPtr payer_ LS_GUARDED_BY(mutex_);
  SharedPool::Lease memory_ LS_GUARDED_BY(mutex_);
  Offset log_start_ LS_GUARDED_BY(mutex_);  ///< as of the last claim or DeleteRecords
  MonotonicTime in_use_until_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();
};

}  // namespace lakestream::server
