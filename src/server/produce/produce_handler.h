#pragma once

#include <cstdint>

#include "kafka/protocol/messages/produce.h"
#include "server/cluster/client_zones.h"
#include "server/core/request_context.h"
#include "server/produce/batch_validator.h"
#include "server/produce/delayed_batches.h"
#include "server/produce/misdirection.h"
#include "server/produce/transactional_batches.h"

namespace lakestream::server {

class Partitions;
struct ProduceContext;
class TopicCache;

/// Serves Produce. Thread safety: any thread.
class ProduceHandler {
 public:
  ProduceHandler(TopicCache& topics, Partitions& partitions);

  Task<kafka::protocol::ProduceResponse> Handle(RequestContext& request_context,
                                                kafka::protocol::ProduceRequest request);

 private:
  class Call;

  ProduceContext& context_;
  TopicCache& topics_;
  Partitions& partitions_;
  const ClientZones zones_;
  const std::uint64_t max_uncompressed_bytes_;
  const std::shared_ptr<SharedPool> buffer_;      ///< bytes of requests whose batches are not yet stored
  const std::shared_ptr<SharedPool> validators_;  ///< batches being validated on the blocking pool
  const std::shared_ptr<SharedPool> turns_;       ///< paced batches that are not yet stored
  SubmissionOrder order_;
  ProducerConnections connections_;
  Misdirection misdirection_;
};

}  // namespace lakestream::server
