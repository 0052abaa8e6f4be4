#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/core/request_context.h"
#include "server/partition/partition.h"
#include "server/produce/batch_validator.h"
#include "server/sequencer/produce_context.h"

namespace lakestream::server {

/// A transactional batch of a Produce request, before it is appended.
struct TransactionalBatch {
  KafkaPartition partition;  ///< with its writer open
  ValidBatch valid;
  KafkaError error = {};
  std::optional<TransactionEntry> entry = std::nullopt;
};

/// Makes the batches part of their producer's open transaction, and stamps them. Each ends with an error or an entry.
/// From version 12 of Produce this enlists their logs; before, the client has done that.
Task<void> JoinTransaction(ProduceContext& context, const RequestContext& request, OpContext op,
                           std::optional<std::string> transactional_id, std::vector<TransactionalBatch>& batches);

}  // namespace lakestream::server
