#include <algorithm>
#include <utility>

#include "base/try.h"
#include "runtime/backoff.h"
#include "server/cluster/membership.h"
#include "server/produce/partition_writer.h"
#include "server/produce/producer_replay.h"

namespace lakestream::server {
namespace {

constexpr Backoff kClaimBackoff{std::chrono::milliseconds(20), std::chrono::seconds(1)};
constexpr Backoff kHandoverBackoff{std::chrono::milliseconds(10), std::chrono::milliseconds(200)};
// How long batches wait for a live owner to release the partition.
constexpr Duration kHandoverWait = std::chrono::seconds(1);

// A snapshot follows either threshold, but not sooner than its interval. That bounds both a successor's replay and the
// snapshots' share of metadata writes.
constexpr std::int64_t kSnapshotBatches = 16;
constexpr Duration kSnapshotBatchInterval = std::chrono::seconds(2);
constexpr std::int64_t kSnapshotBytes = std::int64_t{32} << 20;
constexpr Duration kSnapshotByteInterval = std::chrono::milliseconds(200);

bool LostRace(const Status& write) {
  return write.code() == StatusCode::kPreconditionFailed || write.code() == StatusCode::kAlreadyExists;
}

Result<SequencerRecord> RecordOrEmpty(const ReadAnswer& stored) {
  if (!stored) return SequencerRecord();
  return DecodeSequencerRecord(stored->value.span(), stored->key);
}

}  // namespace

// The task must not end while the record may name a live token of this gateway: nobody else could claim the partition.
Task<void> PartitionWriter::Run(std::shared_ptr<PartitionWriter> self) {
  ProduceContext& context = self->context_;
  for (int failures = 0;;) {
    const Status status = co_await self->HoldClaim();
    if (!status.ok() && !LostRace(status)) context.ReportFailure(status.With("log", self->log_.id().value()));
    {
      const std::lock_guard lock(self->mutex_);
      if (self->owner_ != nullptr) failures = 0;
      self->owner_ = nullptr;
      self->lane_.reset();
      self->table_ = ProducerTable();
      self->sightings_.clear();
      self->memory_.Resize(0);
      const bool stopped = context.stop.stop_requested();
      if (!status.ok() || stopped) self->RefuseWaitingLocked(OutcomeOfFailure(status));
      if (stopped || (!self->may_hold_ && self->waiting_.empty())) {
        self->phase_ = Phase::kIdle;
        --context.stats.sequencers;
        co_return;
      }
      self->phase_ = status.ok() ? Phase::kQueueing : Phase::kRefusing;
    }
    if (status.ok()) continue;
    (void)co_await kClaimBackoff.Sleep(context.runtime, context.UntilStopped(), failures);
    ++failures;
  }
}

Task<Status> PartitionWriter::HoldClaim() {
  if (!may_hold_ && !Leads()) co_return PreconditionFailed("the partition has moved");
  LS_CO_ASSIGN(const std::shared_ptr<const SequencerOwner> owner,
               co_await context_.owners.Current(context_.StoreCall(), log_.id()));
  LS_CO_ASSIGN(SequencerRecord record, co_await Claim(owner->token()));
  Replayed replayed;
  if (!record.owner.empty()) {
    LS_CO_TRY(co_await AwaitLastCommits());
    ++context_.stats.replays;
    LS_CO_ASSIGN(replayed, co_await ReplayProducers(context_, log_, record));
  }
  {
    const std::lock_guard lock(mutex_);
    owner_ = owner;
    leaving_ = false;
    doubt_ = OkStatus();
    table_ = std::move(record.table);
    position_ = record.offset;
    last_batch_ = last_snapshot_ = context_.runtime.Now();
    // What was replayed is still not in the snapshot, and counts toward the next one.
    unsaved_batches_ = replayed.entries;
    unsaved_bytes_ = replayed.skipped ? kSnapshotBytes : replayed.bytes;
    phase_ = Phase::kQueueing;
  }
  LS_CO_TRY(co_await Serve());

  Buffer released;
  {
    const std::lock_guard lock(mutex_);
    released = SnapshotLocked("");
  }
  LS_CO_TRY(co_await WriteRecord(std::move(released)));
  may_hold_ = false;
  if (!deleted_) co_return OkStatus();
  // The record may have been created after the log's records were deleted.
  const Result<LogRange> range = co_await AwaitWithin(context_.runtime, context_.StoreCall(), log_.GetRange());
  co_return co_await DeleteRecordIfFenced(range.status());
}

Task<Result<SequencerRecord>> PartitionWriter::Claim(std::string token) {
  const Partition partition = Partition::OfLog(log_.id());
  const MonotonicTime give_up = context_.runtime.Now() + kHandoverWait;
  for (int attempt = 0;; ++attempt) {
    if (attempt > 0) LS_CO_TRY(co_await kHandoverBackoff.Sleep(context_.runtime, context_.UntilStopped(), attempt - 1));
    LS_CO_ASSIGN(const ReadAnswer stored,
                 co_await context_.gateway.metadata.Get(context_.StoreCall(), partition, SequencerKey(log_.id())));
    LS_CO_ASSIGN(SequencerRecord record, RecordOrEmpty(stored));
    if (!record.owner.empty() && record.owner != token) {
      LS_CO_ASSIGN(const bool alive, co_await context_.owners.IsAlive(context_.StoreCall(), record.owner));
      if (alive) {
        may_hold_ = false;
        context_.gateway.membership.RequestRefresh();
        if (context_.runtime.Now() >= give_up) co_return PreconditionFailed("another gateway holds the partition");
        continue;
      }
      inherited_ = true;
    }

    const Result<LogRange> range = co_await context_.claim_reads.ranges.Read(log_.id(), log_.id());
    LS_CO_TRY(co_await DeleteRecordIfFenced(range.status()));
    if (record.owner.empty()) {
      inherited_ = false;
      if (record.offset > range->end) record.table = ProducerTable();
      record.offset = range->end;
    }
    record.table.Expire(context_.ExpiryCutoffMs());
    version_ = stored ? std::optional(stored->version) : std::nullopt;
    may_hold_ = true;
    const Status written = co_await WriteRecord(EncodeSequencerRecord(token, record.offset, record.table));
    if (LostRace(written)) continue;
    LS_CO_TRY(written);
    const std::lock_guard lock(mutex_);
    first_offset_ = range->first;
    co_return record;
  }
}

// The absence of a batch from the log proves nothing while a commit may be in flight. The wait starts after the claim,
// which shows that the log's shard is serving writes.
Task<Status> PartitionWriter::AwaitLastCommits() {
  const Duration delay = context_.gateway.catalog.takeover_delay();
  bool settled = delay == Duration::zero() && inherited_;
  if (!inherited_) {
    const Status proof = co_await AwaitWithin(context_.runtime, context_.StoreCall(), log_.Settle());
    if (proof.code() != StatusCode::kIndeterminate) LS_CO_TRY(proof);
    settled = proof.ok();
  }
  if (!settled) {
    {
      const std::lock_guard lock(mutex_);
      phase_ = Phase::kRefusing;
      RefuseWaitingLocked(kSequencerRecovering);
    }
    LS_CO_TRY(co_await SleepFor(context_.runtime, context_.UntilStopped(), delay));
  }
  inherited_ = false;
  const std::lock_guard lock(mutex_);
  phase_ = Phase::kQueueing;
  co_return OkStatus();
}

Task<Status> PartitionWriter::Serve() {
  while (true) {
    Buffer snapshot;
    std::shared_ptr<Event> wake;
    OpContext until = context_.UntilStopped();
    {
      const std::lock_guard lock(mutex_);
      const MonotonicTime now = context_.runtime.Now();
      const MonotonicTime idle_at = last_batch_ + context_.sequencer_idle;
      if (context_.stop.stop_requested()) co_return Cancelled("the gateway is stopping");
      if (doubt_.ok() && !owner_->Alive()) doubt_ = Unavailable("the gateway's metadata session may have expired");
      if (!Leads() || (phase_ == Phase::kActive && now >= idle_at)) leaving_ = true;
      wake_at_ = MonotonicTime::max();
      if (leaving_ || !doubt_.ok()) {
        phase_ = Phase::kQueueing;
        if (in_flight_.empty()) co_return doubt_;
      } else {
        if (phase_ != Phase::kActive && in_flight_.empty()) ActivateLocked();
        if (now >= NextSnapshotLocked()) snapshot = SnapshotLocked(owner_->token());
        if (phase_ == Phase::kActive) wake_at_ = idle_at;
        wake_at_ = std::min(wake_at_, NextSnapshotLocked());
      }
      until = until.WithDeadline(wake_at_);
      wake = wake_ = std::make_shared<Event>(context_.runtime.executor);
    }
    if (snapshot.empty()) {
      (void)co_await wake->WaitFor(until);
      continue;
    }
    // After any other failure the previous snapshot, or this one, is still valid.
    const Status written = co_await WriteRecord(std::move(snapshot));
    const std::lock_guard lock(mutex_);
    if (LostRace(written) && doubt_.ok()) doubt_ = written;
  }
}

Task<Status> PartitionWriter::WriteRecord(Buffer value) {
  MetadataStore& metadata = context_.gateway.metadata;
  const Partition partition = Partition::OfLog(log_.id());
  const std::string key = SequencerKey(log_.id());
  const OpContext call = context_.StoreCall();
  Task<Result<WriteAnswer>> write = version_ ? metadata.CompareAndSet(call, partition, key, value, *version_)
                                             : metadata.CreateIfAbsent(call, partition, key, value);
  LS_CO_ASSIGN(const WriteAnswer written, co_await write);
  ++context_.stats.record_writes;
  version_ = written.version;
  co_return OkStatus();
}

Task<Status> PartitionWriter::DeleteRecordIfFenced(Status status) {
  if (status.code() != StatusCode::kFenced) co_return status;
  may_hold_ = false;
  const Partition partition = Partition::OfLog(log_.id());
  LS_CO_TRY(co_await context_.gateway.metadata.Delete(context_.StoreCall(), partition, SequencerKey(log_.id())));
  co_return status;
}

Buffer PartitionWriter::SnapshotLocked(std::string_view owner) {
  last_snapshot_ = context_.runtime.Now();
  unsaved_batches_ = 0;
  unsaved_bytes_ = 0;
  table_.Expire(context_.ExpiryCutoffMs());
  return EncodeSequencerRecord(owner, position_, table_);
}

MonotonicTime PartitionWriter::NextSnapshotLocked() const {
  if (unsaved_bytes_ >= kSnapshotBytes) return last_snapshot_ + kSnapshotByteInterval;
  // A snapshot's size grows with the number of producers.
  const std::int64_t batches = kSnapshotBatches + std::ssize(table_.producers()) / 4;
  return unsaved_batches_ >= batches ? last_snapshot_ + kSnapshotBatchInterval : MonotonicTime::max();
}

void PartitionWriter::WakeLocked() {
  if (wake_ != nullptr) std::exchange(wake_, nullptr)->Set();
}

void PartitionWriter::OnViewChanged() {
  const std::lock_guard lock(mutex_);
  if (owner_ != nullptr && (!Leads() || !owner_->Alive())) WakeLocked();
}

void PartitionWriter::OnDeleted() {
  deleted_ = true;
  OnViewChanged();
}

Task<Result<ProducerTable>> PartitionWriter::DescribeProducers() {
  {
    const std::lock_guard lock(mutex_);
    if (phase_ == Phase::kActive) {
      table_.Expire(context_.ExpiryCutoffMs());
      co_return table_;
    }
  }
  const Partition partition = Partition::OfLog(log_.id());
  LS_CO_ASSIGN(const ReadAnswer stored,
               co_await context_.gateway.metadata.Get(context_.StoreCall(), partition, SequencerKey(log_.id())));
  LS_CO_ASSIGN(SequencerRecord record, RecordOrEmpty(stored));
  if (!record.owner.empty()) LS_CO_TRY((co_await ReplayProducers(context_, log_, record)).status());
  record.table.Expire(context_.ExpiryCutoffMs());
  co_return std::move(record.table);
}

}  // namespace lakestream::server
