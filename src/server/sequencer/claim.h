#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/sequencer/sequencer.h"
#include "server/sequencer/sequencer_record.h"

namespace lakestream::server {

/// An amount of a log.
struct LogSpan {
  std::int64_t entries = 0;
  std::int64_t bytes = 0;
  bool incomplete = false;  ///< some entries could not be read
};

/// The I/O that a claim needs next. The comments name the fields that each kind uses, and those of its result.
struct ClaimAction {
  enum class Kind : std::uint8_t {
    kExit,         ///< nothing is claimed, and no batch waits
    kRegister,     ///< get a live token for this gateway -> record.owner
    kReadRecord,   ///< -> record, version
    kCheckOwner,   ///< record.owner -> alive
    kReadEnd,      ///< -> end; fails with fenced if the log is deleted
    kWriteRecord,  ///< value, if the record has `version` -> version
    kDeleteRecord,
    kSettle,  ///< LogWriter::Settle
    kReplay,  ///< cut the open transactions, then record -> record, replayed
    kWait,    ///< until `until`, or a step's `wake`; fails when the gateway stops
  };
  Kind kind = Kind::kExit;
  SequencerRecord record = {};
  Buffer value = {};
  std::optional<std::int64_t> version = {};  ///< nothing: there is no record
  MonotonicTime until = {};
};

struct ClaimResult {
  SequencerRecord record = {};
  std::optional<std::int64_t> version = {};
  bool alive = false;
  Offset end = {};
  LogSpan replayed = {};
};

/// Makes this gateway the only one that appends one zone's idempotent batches to a partition (ADRs 0020 and 0043):
/// claims the partition, recovers its producers, runs a Sequencer, writes snapshots, and releases the partition.
class Claim {
 public:
  /// Batches are checked and appended in call order.
  void Submit(SequencerStep& step, SubmissionPtr submission);
  void OnAppended(SequencerStep& step, Submission& submission, const Result<LogEntryHeader>& header);
  void NoteRefused(std::int64_t producer_id) {
    if (sequencer_) sequencer_->NoteRefused(producer_id);
  }
  void OnPlainStored(SequencerStep& step, const LogEntryHeader& header);
  /// SequencerHost::Leads or OwnerAlive may have changed.
  void OnViewChanged(SequencerStep& step);
  /// After a step's `start`, call it with an empty result, and then with the result of each action until kExit.
  ClaimAction Next(SequencerStep& step, Result<ClaimResult> result);

  bool idle() const { return state_ == State::kIdle; }
  /// Differs for each Sequencer; 0 while there is none.
  std::uint64_t incarnation() const { return sequencer_ ? sequencers_ : 0; }
  /// Null unless batches are being accepted.
  const ProducerTable* Producers(const SequencerStep& step);

 private:
  /// Each state but the first two awaits one action.
  enum class State : std::uint8_t {
    kIdle,
    kStarting,
    kRegistering,
    kReadingRecord,
    kCheckingOwner,
    kAwaitingHandover,
    kReadingEnd,
    kClaiming,
    kSettling,
    kAwaitingPuts,
    kReplaying,
    kServing,
    kCatchingUp,
    kSaving,
    kReleasing,
    kCheckingDeletion,
    kDeleting,
    kBackingOff,
  };
  /// What happens to a new batch.
  enum class Intake : std::uint8_t {
    kQueue,
    kRefuse,  ///< the wait may be long, so clients retry instead of blocking their connection
    kAccept,
  };

  ClaimAction OnSuccess(SequencerStep& step, ClaimResult result);
  ClaimAction OnFailure(SequencerStep& step, const Status& failure);
  ClaimAction Begin(SequencerStep& step);
  ClaimAction AwaitHandover(SequencerStep& step);
  ClaimAction Take(SequencerStep& step, Offset end);
  ClaimAction Recover(SequencerStep& step);
  ClaimAction AwaitPuts(SequencerStep& step);
  ClaimAction Replay();
  ClaimAction Open(SequencerStep& step, LogSpan replayed);
  ClaimAction Serve(SequencerStep& step);
  ClaimAction CatchUp(SequencerStep& step, Offset end);
  ClaimAction Snapshot(SequencerStep& step, State state, std::string_view owner);
  ClaimAction End(SequencerStep& step, const Status& status);
  ClaimAction Enter(State state, ClaimAction::Kind kind);
  ClaimAction Wait(State state, MonotonicTime until);
  ClaimAction Write(State state, Buffer value);

  void CountStored(SequencerStep& step, const LogEntryHeader& header);
  MonotonicTime NextSnapshot() const;
  std::int64_t SnapshotBatches() const;
  MonotonicTime NextCatchUp(const SequencerStep& step) const;
  void RefuseWaiting(SequencerStep& step, KafkaError error);

  State state_ = State::kIdle;
  Intake intake_ = Intake::kQueue;
  std::vector<SubmissionPtr> waiting_;
  MonotonicTime wake_at_;
  bool may_hold_ = false;   ///< the stored record has, or may yet get, a live token of this gateway
  bool inherited_ = false;  ///< a dead owner's last index puts may still be in flight
  int failures_ = 0;
  std::uint64_t sequencers_ = 0;

  // Of one attempt to claim.
  std::string token_;
  SequencerRecord record_;               ///< as it was read, with its previous owner
  std::optional<std::int64_t> version_;  ///< of the stored record
  MonotonicTime give_up_at_;
  int handover_polls_ = 0;

  // From recovery until the claim ends.
  std::unique_ptr<Sequencer> sequencer_;
  Offset saved_position_;  ///< of the last snapshot, or of the recovery
  bool leaving_ = false;
  Status doubt_;  ///< if not ok, the sequencer may lack batches
  MonotonicTime last_batch_;
  MonotonicTime last_snapshot_;
  MonotonicTime last_counted_;  ///< stops when a snapshot has enough batches
  MonotonicTime last_catch_up_;
  LogSpan unsaved_;
};

}  // namespace lakestream::server
