#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "kafka/protocol/error_code.h"
#include "lakestream/log.h"
#include "server/produce/batch_validator.h"
#include "server/produce/produce_context.h"
#include "server/produce/sequencer_record.h"
#include "server/topics/topic.h"

namespace lakestream::server {

struct AppendOutcome {
  kafka::protocol::ErrorCode error = kafka::protocol::ErrorCode::kNone;
  const char* message = nullptr;  ///< a literal, or null
  std::int64_t base_offset = -1;
  std::int64_t max_timestamp = -1;
  std::int64_t log_start_offset = -1;  ///< a lower bound
};

inline constexpr AppendOutcome kSequencerRecovering{kafka::protocol::ErrorCode::kNotLeaderOrFollower,
                                                    "the partition's producer state is being recovered"};

/// The retriable error that tells a client about a failure of the stores.
AppendOutcome OutcomeOfFailure(const Status& failure);

/// Appends to one partition. Any gateway appends plain batches. Idempotent ones go through the sequencer: the one
/// gateway that has claimed the partition and knows its producers (docs/adr/0020-sequencer.md).
///
/// partition_writer.cc has the path of a batch, and partition_claim.cc the background task that claims the partition,
/// writes snapshots and releases it. Thread safety: any thread.
class PartitionWriter : public std::enable_shared_from_this<PartitionWriter> {
 public:
  /// Called exactly once, possibly inside the call that it was passed to, and with a lock held.
  using Done = std::function<void(const AppendOutcome&)>;

  /// Requires: `log` is partition `index` of `topic`.
  PartitionWriter(ProduceContext& context, const Topic& topic, std::int32_t index, Log log);

  /// The result can cancel the append.
  AsyncResult<LogEntryHeader> AppendPlain(ValidBatch batch, Done done);
  /// Batches are checked and stored in call order. The client that starts the sequencer is charged for its memory.
  void AppendIdempotent(const PoolClient& client, ValidBatch batch, Done done);

  /// Call it before each batch. Returns whether the batch probably needs a write lease or a claim first.
  bool NoteUse(bool idempotent);

  LogId log_id() const { return log_.id(); }
  /// Whether the cluster view assigns the partition to this gateway.
  bool Leads() const;
  Task<Result<ProducerTable>> DescribeProducers();
  /// Makes the sequencer release the partition if it no longer leads it.
  void OnViewChanged();
  void OnDeleted();

 private:
  enum class Phase : std::uint8_t {
    kIdle,      ///< no background task runs
    kQueueing,  ///< batches wait for a claim, a replay or a failed lane
    kRefusing,  ///< the wait may be long, so clients retry instead of blocking their connection
    kActive,
  };
  struct Waiting {
    ValidBatch batch;
    Done done;
  };
  struct InFlight {
    ProducerBatch batch;
    std::vector<Done> waiters;  ///< the request and its retries
    bool newcomer = false;
    std::optional<Result<LogEntryHeader>> result;
  };
  /// The lowest sequence that an unknown producer has sent.
  struct Sighting {
    ProducerBatch batch;
    MonotonicTime at;
  };

  // partition_writer.cc
  void SequenceLocked(ValidBatch batch, Done done);
  bool HasRoomForProducerLocked();
  /// Forgets idle producers if there are too many, and charges the memory of the rest.
  void TrimProducersLocked();
  bool AcceptsUnknownProducerLocked(const ProducerBatch& batch);
  void StartAppendLocked(ValidBatch batch, Done done, bool newcomer);
  void FinishAppendsLocked();
  void ActivateLocked();
  void RefuseWaitingLocked(const AppendOutcome& outcome);
  void NoteStoredLocked(const ProducerBatch& batch, const LogEntryHeader& header);
  AppendOutcome StoredLocked(const ProducerBatch& batch) const;
  /// Calls `callback` with mutex_ held when the append completes, unless the service has stopped.
  void WhenAppended(const AsyncResult<LogEntryHeader>& append, std::function<void(Result<LogEntryHeader>)> callback);

  // partition_claim.cc
  static Task<void> Run(std::shared_ptr<PartitionWriter> self);
  Task<Status> HoldClaim();
  /// Returns the record as it was, with its previous owner.
  Task<Result<SequencerRecord>> Claim(std::string token);
  Task<Status> AwaitLastCommits();
  /// Returns when no append is in flight: ok to release the partition, or an error to recover it.
  Task<Status> Serve();
  Task<Status> WriteRecord(Buffer value);
  Task<Status> DeleteRecordIfFenced(Status status);
  Buffer SnapshotLocked(std::string_view owner);
  MonotonicTime NextSnapshotLocked() const;
  void WakeLocked();

  ProduceContext& context_;
  const kafka::protocol::Uuid topic_id_;  ///< a TopicPtr would keep one revision of the topic for each partition
  const std::int32_t index_;
  const Log log_;
  std::atomic<bool> deleted_ = false;

  // Used only by the background task.
  bool may_hold_ = false;                ///< the stored record has, or may yet get, a live token of this gateway
  bool inherited_ = false;               ///< a dead owner's last commits may still be in flight
  std::optional<std::int64_t> version_;  ///< of the stored record; nothing if there is none

  mutable std::mutex mutex_;  ///< guards the members below
  Phase phase_ = Phase::kIdle;
  std::shared_ptr<const SequencerOwner> owner_;  ///< set from recovery until the claim ends
  bool leaving_ = false;
  Status doubt_;  ///< if not ok, `table_` may lack batches
  ProducerTable table_;
  std::string user_;          ///< who is charged for memory_
  SharedPool::Lease memory_;  ///< of table_ and sightings_, and of new producers whose first batch is in flight
  Offset position_;           ///< `table_` reflects every batch below it
  Offset first_offset_;
  std::optional<Log> lane_;
  bool lane_failed_ = false;
  std::vector<Waiting> waiting_;
  std::list<InFlight> in_flight_;  ///< in append order
  std::map<std::int64_t, std::vector<InFlight*>> in_flight_by_producer_;
  std::size_t newcomers_ = 0;  ///< producers that are in flight, but not in table_
  std::map<std::int64_t, Sighting> sightings_;
  MonotonicTime in_use_until_ = MonotonicTime::min();
  MonotonicTime last_sighting_;
  MonotonicTime last_batch_;
  MonotonicTime last_snapshot_;
  std::int64_t unsaved_batches_ = 0;
  std::int64_t unsaved_bytes_ = 0;
  std::shared_ptr<Event> wake_;
  MonotonicTime wake_at_;
};

}  // namespace lakestream::server
