#pragma once

#include <memory>
#include <unordered_map>

#include "server/sequencer/partition_writer.h"
#include "server/topics/topic.h"

namespace lakestream::server {

class TopicCache;

/// One writer for each partition that this gateway has produced to, kept until its topic is deleted.
/// Thread safety: any thread.
class PartitionWriters {
 public:
  PartitionWriters(GatewayContext& gateway, TopicCache& topics, StoredHook on_stored);

  /// Null if the topic was deleted.
  std::shared_ptr<PartitionWriter> For(const Topic& topic, LogId log);
  ProduceContext& context() { return context_; }

  /// Releases all claims.
  Task<void> Drain(OpContext context);
  /// Waits for the batches that are not yet stored, and ignores those that outlast the context.
  Task<void> Stop(OpContext context);

 private:
  void OnViewChanged();
  void OnTopicDeleted(const Topic& topic);

  ProduceContext context_;
  TopicCache& topics_;
  Mutex mutex_;
  std::unordered_map<LogId, std::shared_ptr<PartitionWriter>> writers_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server
