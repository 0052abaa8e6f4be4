#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/time.h"
#include "lakestream/status.h"
#include "lakestream/types.h"
#include "runtime/random.h"
#include "server/core/kafka_errors.h"
#include "server/sequencer/producer_table.h"
#include "server/sequencer/transaction_entry.h"

// The inputs and outputs of Sequencer and Claim, which do no I/O, take no lock and read no clock.

namespace lakestream::server {

struct SequencerConfig {
  Duration producer_expiration = std::chrono::hours(24);
  Duration retry_window = std::chrono::minutes(5);
  Duration idle = std::chrono::minutes(5);  ///< without batches, before the partition is released
  std::size_t max_producers = 10'000;
  Duration takeover_delay = Duration::zero();  ///< LogWriter::takeover_delay

  /// Producers whose last append was before this time have expired.
  std::int64_t ExpiryCutoffMs(std::int64_t wall_ms) const { return wall_ms - ToMillis(producer_expiration); }
  /// Producers whose last append was after this time may still retry it, and are not evicted.
  std::int64_t EvictionCutoffMs(std::int64_t wall_ms) const { return wall_ms - ToMillis(retry_window); }
};

/// The gateway, as one partition's state machines see it.
class SequencerHost {
 public:
  virtual ~SequencerHost() = default;
  /// Whether the cluster view assigns the partition to this gateway.
  virtual bool Leads() const = 0;
  virtual bool Deleted() const = 0;
  /// Whether this gateway has left the cluster for now, and is ending the sessions of its tokens.
  virtual bool Withdrawn() const = 0;
  /// Whether the sequencers of other zones may be appending to the partition too.
  virtual bool SharesLog() const = 0;
  /// Whether no other gateway can have seen the token of the current claim as dead.
  virtual bool OwnerAlive() const = 0;

  // The memory of producers, which all partitions share.
  virtual bool MemoryIsFull() const = 0;
  virtual bool TryChargeProducer() = 0;
  virtual void ChargeProducers(std::size_t total) = 0;
};

struct AppendOutcome {
  KafkaError error = {};
  std::int64_t base_offset = -1;
  std::int64_t max_timestamp = -1;
  std::int64_t log_start_offset = -1;  ///< a lower bound
};

struct Submission;
using SubmissionPtr = std::shared_ptr<Submission>;

/// A batch, from its arrival until its reply.
struct Submission {
  ProducerBatch batch;
  std::optional<TransactionEntry> transaction;  ///< with whose serial the batch is stamped
  std::uint64_t connection = 0;                 ///< that the batch came on
  MonotonicTime connected_at = {};              ///< when the gateway accepted that connection
  /// Stores nothing. Its reply follows the claim and the replies to the producer's earlier batches.
  bool barrier = false;

  /// Set before the reply if the sequence numbers are those of an earlier batch, which stands for this one.
  enum class Repeats : std::uint8_t { kNothing, kLastBatch, kEarlierBatch };
  Repeats repeats = Repeats::kNothing;

  // The sequencer's, while the batch is in flight.
  bool new_producer = false;
  std::vector<SubmissionPtr> retries;
  std::optional<Status> result;
};

/// One event: a batch, the end of an append, or the result of the claim's action.
struct SequencerStep {
  const SequencerConfig& config;
  SequencerHost& host;
  Random& random;
  MonotonicTime now = {};
  std::int64_t wall_ms = 0;

  /// To be appended in this order, on a lane that stops at its first failure.
  std::vector<SubmissionPtr> appends = {};
  std::vector<std::pair<SubmissionPtr, AppendOutcome>> replies = {};

  struct Signals {
    bool start = false;         ///< begin to call Claim::Next
    bool wake = false;          ///< end the claim's wait
    bool new_lane = false;      ///< for `appends` and all later ones
    bool refresh_view = false;  ///< the cluster view seems to be out of date
    bool table_full = false;    ///< a producer was refused at ProducerTable::kMaxProducers
    int duplicates = 0;
    Status failure;  ///< for the operator
  };
  Signals signals = {};

  void Refuse(SubmissionPtr submission, KafkaError error) {
    replies.emplace_back(std::move(submission), AppendOutcome{error});
  }
};

}  // namespace lakestream::server
