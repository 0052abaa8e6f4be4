#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "runtime/op_context.h"
#include "server/topics/topic.h"

namespace lakestream::server {

struct GatewayContext;
class TopicConfigs;

/// The ID at the end of a topic stream's stored name. Requires: the name has that form.
kafka::protocol::Uuid TopicIdOfStream(std::string_view stored_name);

/// All topics of the deployment, in memory. The cache is loaded before the gateway accepts clients and then follows
/// the catalog, usually within milliseconds. To find a topic, try Find, and if that misses, Load (or Refresh once for a
/// whole request, then Find again). Thread safety: any thread.
class TopicCache {
 public:
  /// `before` is null for a new topic and `after` for a deleted one. If both are set they have the same ID: a topic
  /// that was deleted and created again is reported as two changes.
  using Observer = std::function<void(const TopicPtr& before, const TopicPtr& after)>;

  explicit TopicCache(GatewayContext& gateway);
  ~TopicCache();

  /// Null if the topic is not in the cache. Takes a shared lock and does no I/O.
  TopicPtr Find(std::string_view name) const;
  TopicPtr Find(const kafka::protocol::Uuid& id) const;
  /// The cached topics, ordered by name.
  std::vector<TopicPtr> List() const;
  /// The stored names of the topic's streams whose creation or deletion has not finished.
  std::vector<std::string> UnfinishedStreams(std::string_view name) const;
  std::size_t size() const;
  /// False while a topic is missing from the cache because it cannot be loaded. Absence then does not prove deletion.
  bool complete() const;
  /// Increases with every change of the cache.
  std::uint64_t generation() const;

  /// Brings the cache up to date with every change that completed before this call. Concurrent calls share the work,
  /// which is one store read if nothing has changed. Takes at most five seconds. Errors: the store's.
  Task<Status> Refresh(OpContext context);
  /// Like Refresh, but also finds changes by programs that do not announce them. It scans all stream definitions.
  Task<Status> Rescan(OpContext context);
  /// Refresh, then Find: null means that the topic does not exist. Call it also when a cached topic lacks a partition
  /// or its log is fenced.
  Task<Result<TopicPtr>> Load(OpContext context, std::string name);
  Task<Result<TopicPtr>> Load(OpContext context, kafka::protocol::Uuid id);

  /// Calls `observer` for each change after the initial load: one call at a time, after Find shows the change, with no
  /// lock held. It must not block. Register before the services start.
  void OnChange(Observer observer);

  const TopicConfigs& configs() const;

  /// Called by TopicsService.
  Task<Status> Start(OpContext context);
  Task<void> Stop();

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream::server
