#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>

#include "kafka/protocol/error_code.h"
#include "server/core/limits.h"
#include "server/core/log_throttle.h"
#include "server/core/service.h"
#include "server/fetch/fetch_memory.h"
#include "server/fetch/fetch_sessions.h"
#include "server/partition/partitions.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {

class KafkaPartition;

/// The memory for one read of several partitions.
struct ReadRoom {
  SharedPool::Lease first_batch;              ///< release it after the read
  std::shared_ptr<FetchMemory::Grant> grant;  ///< null if there was no room in time
};

/// What the handlers of this folder share.
struct FetchState {
  FetchState(GatewayContext& gateway_context, TopicsService& topics_service, Partitions& all_partitions);

  /// Logs a failed read, at most once per second.
  void ReportFailure(const Status& status);

  /// Waits for room to read up to `max_bytes`. Requires: each partition HasRecords().
  Task<ReadRoom> Reserve(OpContext context, PoolClientPtr client, std::span<KafkaPartition* const> readable,
                         std::int64_t max_bytes) const;

  GatewayContext& gateway;
  TopicsService& topics;
  Partitions& partitions;
  const std::int64_t max_response_bytes;
  FetchSessions sessions;
  /// Two pools, so that readers who are far behind cannot take the memory of those who are not.
  std::shared_ptr<FetchMemory> tail_memory;
  std::shared_ptr<FetchMemory> catch_up_memory;
  const std::shared_ptr<SharedPool> searches;  ///< searches by timestamp in flight
  /// For reads whose first batch, which is returned whole, may be far larger than their grant.
  const std::shared_ptr<SharedPool> large_batches;
  std::atomic<std::int64_t> fetched_bytes = 0;
  std::atomic<std::int64_t> waiting_fetches = 0;
  std::atomic<std::int64_t> failed_reads = 0;
  LogThrottle reports{std::chrono::seconds(1)};
};

// Each adds the handlers of one source file. `state` outlives the router.
void AddFetchApi(Router& router, FetchState& state);
void AddOffsetApis(Router& router, FetchState& state);

}  // namespace lakestream::server
