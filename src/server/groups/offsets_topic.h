#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <set>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "runtime/gate.h"
#include "server/core/limits.h"
#include "server/core/service.h"
#include "server/group_state/offset_table.h"
#include "server/topics/topic_cache.h"

namespace lakestream::server::groups {

/// Copies changes of committed offsets to the topic __consumer_offsets, in Kafka's format, while that topic exists. The
/// copy is for monitoring tools: no gateway reads it, and no commit waits for it (docs/adr/0025-offsets-topic.md).
/// Thread safety: any thread.
class OffsetsTopic {
 public:
  /// Each partition's new offset, or nothing if it was deleted.
  using Changes = std::vector<std::pair<TopicPartition, std::optional<CommittedOffset>>>;

  OffsetsTopic(GatewayContext& gateway, const TopicCache& topics)
      : gateway_(gateway),
        topics_(topics),
        full_(gateway.limits.Add("offsets_topic", nullptr)),
        gate_(gateway.runtime) {}

  bool exists() const { return topics_.Find(kOffsetsTopic) != nullptr; }
  /// Whether work that can wait should, so that the queue has room for commits.
  bool busy() const;
  /// Drops the changes for which `user` has no room. Requires: they are durable.
  void Add(int slot, const std::string& user, const std::string& group_id, const Changes& changes);
  /// Whether changes of this slot were dropped since the last call.
  bool TakeDropped(int slot);
  /// Submits what is pending. Closing the catalog completes those appends.
  Task<void> Close();

 private:
  /// The latest value, or tombstone, by slot and record key.
  using Records = std::map<std::pair<int, std::string>, std::optional<std::string>>;

  /// Returns false if there is no room.
  bool Enqueue(const std::string& user, Records::key_type key, Records::mapped_type value) LS_REQUIRES(mutex_);
  Task<void> Run();
  Task<Status> Append(const Records& records);

  GatewayContext& gateway_;
  const TopicCache& topics_;
  Limit& full_;
  std::stop_source closing_;

  mutable Mutex mutex_;
  Records pending_ LS_GUARDED_BY(mutex_);
  std::size_t pending_bytes_ LS_GUARDED_BY(mutex_) = 0;
  std::map<std::string, std::size_t> user_bytes_ LS_GUARDED_BY(mutex_);
  std::set<int> dropped_ LS_GUARDED_BY(mutex_);  // slots
  bool running_ LS_GUARDED_BY(mutex_) = false;

  Gate gate_;
};

}  // namespace lakestream::server::groups
