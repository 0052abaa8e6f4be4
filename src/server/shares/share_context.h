#pragma once

#include <atomic>
#include <cstdint>
#include <memory>

#include "base/mutex.h"
#include "runtime/background.h"
#include "runtime/signal.h"
#include "server/cluster/client_zones.h"
#include "server/fetch/fetch_state.h"
#include "server/groups/coordinator.h"
#include "server/shares/share_partition.h"

namespace lakestream::server::shares {

/// What the parts of this folder share. Thread safety: any thread.
struct ShareContext {
  ShareContext(FetchState& fetch_state, groups::Coordinator& group_coordinator);

  /// Whether this gateway serves the partition's share groups. Of several zones' leaders, that is the usual one.
  bool Leads(const Topic& topic, LogId log) const;
  void Count(const ShareCounts& counts);

  FetchState& fetch;
  groups::Coordinator& coordinator;
  GatewayContext& gateway = fetch.gateway;
  Runtime& runtime = gateway.runtime;
  TopicCache& topics = coordinator.topics();
  const ClientZones zones{gateway};
  const std::shared_ptr<SharedPool> memory;
  const std::shared_ptr<SharedPool> dead_letter_memory;
  LogThrottle failures{std::chrono::seconds(1)};
  LogThrottle removals{std::chrono::seconds(1)};
  LogThrottle dead_letter_reports{std::chrono::seconds(10)};
  Signal letters_unattended{runtime.executor};  ///< dead letters may wait in a record that no gateway holds

  std::atomic<bool> closes_connections = false;  ///< the gateway does, to send its clients to a successor
  std::atomic<std::int64_t> writes = 0;
  std::atomic<std::int64_t> store_failures = 0;
  std::atomic<std::int64_t> dead_letter_failures = 0;
  std::atomic<std::int64_t> waiting_dead_letters = 0;
  Mutex mutex;
  ShareCounts totals LS_GUARDED_BY(mutex);

  BackgroundWork work{runtime};
};

/// A share group's partition.
struct ShareName {
  std::string group;
  std::string digest;
  TopicPtr topic;
  std::int32_t partition = 0;
  LogId log;

  Status Describe(const Status& status) const {
    return status.With("group", group).With("topic", topic->name).With("partition", partition);
  }
};

}  // namespace lakestream::server::shares
