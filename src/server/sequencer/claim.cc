#include "server/sequencer/claim.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "runtime/backoff.h"

namespace lakestream::server {
namespace {

using Kind = ClaimAction::Kind;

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
// All claims use the same ticks, so that their snapshots share a commit.
constexpr Duration kSnapshotTick = std::chrono::milliseconds(250);
// Other zones' batches lengthen a replay too, so a claim without a recent snapshot looks up the log's end.
constexpr Duration kCatchUpTick = std::chrono::seconds(5);

constexpr KafkaError kRecovering{kafka::protocol::ErrorCode::kNotLeaderOrFollower,
                                 "the partition's producer state is being recovered"};

bool LostRace(const Status& write) {
  return write.code() == StatusCode::kPreconditionFailed || write.code() == StatusCode::kAlreadyExists;
}

Status SessionInDoubt() { return Unavailable("the gateway's metadata session may have expired"); }

}  // namespace

void Claim::Submit(SequencerStep& step, SubmissionPtr submission) {
  if (intake_ == Intake::kAccept && !step.host.OwnerAlive()) {
    intake_ = Intake::kQueue;
    doubt_ = SessionInDoubt();
    step.signals.wake = true;
  }
  if (intake_ == Intake::kAccept) {
    last_batch_ = step.now;
    return sequencer_->Submit(step, std::move(submission));
  }
  if (!step.host.Leads()) {
    step.signals.refresh_view = true;
    return step.Refuse(std::move(submission), kOtherLeader);
  }
  if (intake_ == Intake::kRefuse) return step.Refuse(std::move(submission), kRecovering);
  if (state_ == State::kIdle) {
    state_ = State::kStarting;
    step.signals.start = true;
  }
  waiting_.push_back(std::move(submission));
}

void Claim::OnAppended(SequencerStep& step, Submission& submission, const Result<LogEntryHeader>& header) {
  if (!sequencer_) return;  // the gateway has stopped
  sequencer_->OnAppended(step, submission, header);
  if (header.ok()) {
    CountStored(step, *header);
  } else {
    const StatusCode code = header.status().code();
    if (code == StatusCode::kIndeterminate || code == StatusCode::kFenced) doubt_ = header.status();
    intake_ = Intake::kQueue;
  }
  step.signals.wake |= intake_ != Intake::kAccept && !sequencer_->in_flight();
}

void Claim::OnPlainStored(SequencerStep& step, const LogEntryHeader& header) {
  if (intake_ == Intake::kAccept) sequencer_->SkipTo(header.end());
  if (sequencer_) CountStored(step, header);
}

void Claim::OnViewChanged(SequencerStep& step) {
  step.signals.wake |= sequencer_ && (!step.host.Leads() || !step.host.OwnerAlive());
}

const ProducerTable* Claim::Producers(const SequencerStep& step) {
  return intake_ == Intake::kAccept ? &sequencer_->Producers(step) : nullptr;
}

ClaimAction Claim::Next(SequencerStep& step, Result<ClaimResult> result) {
  return result.ok() ? OnSuccess(step, *std::move(result)) : OnFailure(step, result.status());
}

ClaimAction Claim::OnSuccess(SequencerStep& step, ClaimResult result) {
  switch (state_) {
    case State::kIdle: break;
    case State::kStarting:
    case State::kBackingOff: return Begin(step);
    case State::kRegistering:
      token_ = std::move(result.record.owner);
      give_up_at_ = step.now + kHandoverWait;
      handover_polls_ = 0;
      return Enter(State::kReadingRecord, Kind::kReadRecord);
    case State::kAwaitingHandover: return Enter(State::kReadingRecord, Kind::kReadRecord);
    case State::kReadingRecord:
      record_ = std::move(result.record);
      version_ = result.version;
      if (record_.owner.empty() || record_.owner == token_) return Enter(State::kReadingEnd, Kind::kReadEnd);
      state_ = State::kCheckingOwner;
      return {.kind = Kind::kCheckOwner, .record = {record_.owner, Offset(), ProducerTable()}};
    case State::kCheckingOwner:
      if (!result.alive) {
        inherited_ = true;
        return Enter(State::kReadingEnd, Kind::kReadEnd);
      }
      may_hold_ = false;
      step.signals.refresh_view = true;
      if (step.now < give_up_at_) return AwaitHandover(step);
      return End(step, PreconditionFailed("another gateway holds the partition"));
    case State::kReadingEnd: return Take(step, result.end);
    case State::kClaiming: version_ = result.version; return Recover(step);
    case State::kSettling: return Replay();
    case State::kAwaitingPuts: return step.now < wake_at_ ? Wait(state_, wake_at_) : Replay();
    case State::kReplaying: record_ = std::move(result.record); return Open(step, result.replayed);
    case State::kCatchingUp: return CatchUp(step, result.end);
    case State::kSaving: version_ = result.version; return Serve(step);
    case State::kServing: return Serve(step);
    case State::kReleasing:
      may_hold_ = false;
      // The record may have been created after the log's records were deleted.
      return step.host.Deleted() ? Enter(State::kCheckingDeletion, Kind::kReadEnd) : End(step, OkStatus());
    case State::kCheckingDeletion: return End(step, OkStatus());
    case State::kDeleting: return End(step, Fenced("the log is deleted"));
  }
  DieInvariant("state_ != State::kIdle", "an idle claim has no action");
}

ClaimAction Claim::OnFailure(SequencerStep& step, const Status& failure) {
  switch (state_) {
    case State::kReadingEnd:
    case State::kCheckingDeletion:
      if (failure.code() != StatusCode::kFenced) break;
      may_hold_ = false;
      return Enter(State::kDeleting, Kind::kDeleteRecord);
    case State::kClaiming:
      if (LostRace(failure)) return AwaitHandover(step);
      break;
    case State::kSettling:
      if (failure.code() == StatusCode::kIndeterminate) return AwaitPuts(step);
      break;
    case State::kCatchingUp: return Serve(step);
    case State::kSaving:
      // After any other failure the previous snapshot, or this one, is still valid.
      if (LostRace(failure) && doubt_.ok()) doubt_ = failure;
      return Serve(step);
    case State::kBackingOff:
      // The gateway is stopping, and its token ends with its session.
      may_hold_ = false;
      break;
    default: break;
  }
  return End(step, failure);
}

ClaimAction Claim::Begin(SequencerStep& step) {
  // A new claim could not replay the log, and would keep the successor out.
  if (step.host.Withdrawn()) may_hold_ = false;
  if (!may_hold_ && !step.host.Leads()) return End(step, PreconditionFailed("the partition has moved"));
  return Enter(State::kRegistering, Kind::kRegister);
}

ClaimAction Claim::AwaitHandover(SequencerStep& step) {
  return Wait(State::kAwaitingHandover, step.now + kHandoverBackoff.Delay(step.random, handover_polls_++));
}

ClaimAction Claim::Take(SequencerStep& step, Offset end) {
  if (record_.owner.empty()) {
    inherited_ = false;
    if (record_.offset > end) record_.table = ProducerTable();
    record_.offset = end;
  }
  record_.table.Expire(step.config.ExpiryCutoffMs(step.wall_ms));
  may_hold_ = true;
  return Write(State::kClaiming, EncodeSequencerRecord(token_, record_.offset, record_.table));
}

// The absence of a batch from the log proves nothing while an index put may be in flight. The wait starts after the
// claim, which shows that the log's shard is serving writes.
ClaimAction Claim::Recover(SequencerStep& step) {
  if (record_.owner.empty()) return Open(step, LogSpan());
  if (!inherited_) return Enter(State::kSettling, Kind::kSettle);
  return step.config.takeover_delay == Duration::zero() ? Replay() : AwaitPuts(step);
}

ClaimAction Claim::AwaitPuts(SequencerStep& step) {
  intake_ = Intake::kRefuse;
  RefuseWaiting(step, kRecovering);
  return Wait(State::kAwaitingPuts, step.now + step.config.takeover_delay);
}

ClaimAction Claim::Replay() {
  inherited_ = false;
  intake_ = Intake::kQueue;
  state_ = State::kReplaying;
  return {.kind = Kind::kReplay, .record = std::move(record_)};
}

ClaimAction Claim::Open(SequencerStep& step, LogSpan replayed) {
  sequencer_ = std::make_unique<Sequencer>(std::move(record_.table), record_.offset, ++sequencers_);
  saved_position_ = record_.offset;
  intake_ = Intake::kQueue;
  failures_ = 0;
  leaving_ = false;
  doubt_ = OkStatus();
  last_batch_ = last_snapshot_ = last_catch_up_ = step.now;
  // What was replayed is still not in the snapshot, and counts toward the next one.
  unsaved_ = replayed;
  return Serve(step);
}

ClaimAction Claim::Serve(SequencerStep& step) {
  if (doubt_.ok() && !step.host.OwnerAlive()) doubt_ = SessionInDoubt();
  const bool unused = intake_ == Intake::kAccept && step.now >= last_batch_ + step.config.idle;
  if (unused || !step.host.Leads()) leaving_ = true;
  if (leaving_ || !doubt_.ok()) {
    intake_ = Intake::kQueue;
    if (sequencer_->in_flight()) return Wait(State::kServing, MonotonicTime::max());
    return doubt_.ok() ? Snapshot(step, State::kReleasing, "") : End(step, doubt_);
  }
  if (intake_ != Intake::kAccept && !sequencer_->in_flight()) {
    intake_ = Intake::kAccept;
    step.signals.new_lane = true;
    sequencer_->Resume(step);
    if (!waiting_.empty()) last_batch_ = step.now;
    for (SubmissionPtr& waiting : std::exchange(waiting_, {})) sequencer_->Submit(step, std::move(waiting));
  }
  if (step.now >= NextSnapshot()) return Snapshot(step, State::kSaving, token_);
  const MonotonicTime catch_up_at = NextCatchUp(step);
  if (step.now >= catch_up_at) {
    last_catch_up_ = step.now;
    return Enter(State::kCatchingUp, Kind::kReadEnd);
  }
  const MonotonicTime idle_at = intake_ == Intake::kAccept ? last_batch_ + step.config.idle : MonotonicTime::max();
  return Wait(State::kServing, std::min({idle_at, catch_up_at, NextSnapshot()}));
}

// After an append has failed, the log may hold a batch that the sequencer lacks, which a successor must replay.
ClaimAction Claim::CatchUp(SequencerStep& step, Offset end) {
  if (intake_ != Intake::kAccept) return Serve(step);
  const bool changed = sequencer_->SkipTo(end) || unsaved_.entries > 0;
  return changed ? Snapshot(step, State::kSaving, token_) : Serve(step);
}

ClaimAction Claim::Snapshot(SequencerStep& step, State state, std::string_view owner) {
  last_snapshot_ = step.now;
  unsaved_ = LogSpan();
  LS_INVARIANT(sequencer_->position() >= saved_position_, "the sequencer's position never moves back");
  LS_INVARIANT(!owner.empty() || (!sequencer_->in_flight() && doubt_.ok()),
               "a successor replays nothing after a release, so the snapshot must have every batch");
  saved_position_ = sequencer_->position();
  return Write(state, EncodeSequencerRecord(owner, sequencer_->position(), sequencer_->Producers(step)));
}

// It must not exit while the record may name a live token of this gateway: nobody else could claim the partition.
ClaimAction Claim::End(SequencerStep& step, const Status& status) {
  sequencer_.reset();
  record_ = SequencerRecord();
  intake_ = Intake::kQueue;
  step.host.ChargeProducers(0);
  if (!status.ok()) RefuseWaiting(step, ProduceError(status));
  if (!status.ok() && !LostRace(status)) step.signals.failure = status;
  if (!may_hold_ && waiting_.empty()) {
    failures_ = 0;
    return Enter(State::kIdle, Kind::kExit);
  }
  if (status.ok()) return Wait(State::kBackingOff, step.now);
  intake_ = Intake::kRefuse;
  return Wait(State::kBackingOff, step.now + kClaimBackoff.Delay(step.random, failures_++));
}

ClaimAction Claim::Enter(State state, Kind kind) {
  state_ = state;
  return {.kind = kind};
}

ClaimAction Claim::Wait(State state, MonotonicTime until) {
  state_ = state;
  wake_at_ = until;
  return {.kind = Kind::kWait, .until = until};
}

ClaimAction Claim::Write(State state, Buffer value) {
  state_ = state;
  return {.kind = Kind::kWriteRecord, .value = std::move(value), .version = version_};
}

void Claim::CountStored(SequencerStep& step, const LogEntryHeader& header) {
  if (unsaved_.entries < SnapshotBatches()) last_counted_ = step.now;
  ++unsaved_.entries;
  unsaved_.bytes += header.entry_size;
  step.signals.wake |= state_ == State::kServing && NextSnapshot() < wake_at_;
}

MonotonicTime Claim::NextSnapshot() const {
  if (unsaved_.incomplete || unsaved_.bytes >= kSnapshotBytes) return last_snapshot_ + kSnapshotByteInterval;
  if (unsaved_.entries < SnapshotBatches()) return MonotonicTime::max();
  const MonotonicTime due = std::max(last_snapshot_ + kSnapshotBatchInterval, last_counted_);
  return due + (kSnapshotTick - due.time_since_epoch() % kSnapshotTick) % kSnapshotTick;
}

// A snapshot's size grows with the number of producers.
std::int64_t Claim::SnapshotBatches() const { return kSnapshotBatches + sequencer_->producer_count() / 4; }

// All claims use the same ticks, so that their lookups are combined.
MonotonicTime Claim::NextCatchUp(const SequencerStep& step) const {
  if (!step.host.SharesLog()) return MonotonicTime::max();
  const MonotonicTime last = std::max(last_snapshot_, last_catch_up_);
  return last - (last.time_since_epoch() % kCatchUpTick) + (2 * kCatchUpTick);
}

void Claim::RefuseWaiting(SequencerStep& step, KafkaError error) {
  for (SubmissionPtr& waiting : std::exchange(waiting_, {})) step.Refuse(std::move(waiting), error);
}

}  // namespace lakestream::server
