#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/core/request_context.h"
#include "server/partition/partition.h"
#include "server/produce/batch_validator.h"
#include "server/sequencer/produce_context.h"

namespace lakestream::server {

/// Earlier versions belong to the older transaction protocol.
inline constexpr std::int16_t kFirstProduceThatEnlists = 12;

/// A transactional batch of a Produce request, before it is appended.
struct TransactionalBatch {
  KafkaPartition partition;  ///< with its writer open
  ValidBatch valid;
  KafkaError error = {};
  std::optional<TransactionEntry> entry = std::nullopt;
};

/// Keeps a connection's transactional batches for one partition in order, while requests for different partitions wait
/// for the store side by side. librdkafka sends one request per partition. Thread safety: any thread.
class SubmissionOrder {
 public:
  using EventPtr = std::shared_ptr<Event>;

  /// Call it in request order. Returns the `submitted` of the requests that must go first.
  std::vector<EventPtr> Enter(std::uint64_t connection, const std::vector<TransactionalBatch>& batches,
                              const EventPtr& submitted);
  void Leave(std::uint64_t connection, const std::vector<TransactionalBatch>& batches, const EventPtr& submitted);
  /// Whether a request for the log has entered and not left.
  bool Has(std::uint64_t connection, LogId log) const;

  /// Only one request of a connection at a time opens the entries of partitions that have no batch yet.
  bool TryBeginEarlyOpening(std::uint64_t connection);
  void EndEarlyOpening(std::uint64_t connection);

 private:
  mutable Mutex mutex_;
  std::map<std::pair<std::uint64_t, LogId>, EventPtr> last_ LS_GUARDED_BY(mutex_);
  std::set<std::uint64_t> opening_early_ LS_GUARDED_BY(mutex_);
};

/// Makes the batches part of their producer's open transaction, and stamps them. Each ends with an error or an entry.
/// From version 12 of Produce this enlists their logs; before, the client has done that.
Task<void> JoinTransaction(ProduceContext& context, SubmissionOrder& order, const RequestContext& request, OpContext op,
                           std::optional<std::string> transactional_id, std::vector<TransactionalBatch>& batches);

}  // namespace lakestream::server
