#include "server/produce/partition_writers.h"

#include <utility>

#include "base/try.h"
#include "server/topics/topics_service.h"

namespace lakestream::server {

Result<std::shared_ptr<PartitionWriter>> PartitionWriters::For(const TopicPtr& topic, std::int32_t index) {
  const std::optional<LogId> id = topic->LogOf(index);
  if (!id) return NotFound("topic has no such partition");
  const std::lock_guard lock(mutex_);
  if (const auto found = writers_.find(*id); found != writers_.end()) return found->second;
  // If the cache still has the topic, OnTopicDeleted comes after this and removes the new writer.
  if (context_.topics.cache().Find(topic->id) == nullptr) return NotFound("the topic was deleted");
  LS_ASSIGN(Log log, context_.gateway.catalog.OpenLog(topic->stream, index));
  return writers_[*id] = std::make_shared<PartitionWriter>(context_, *topic, index, log);
}

void PartitionWriters::OnViewChanged() {
  const std::lock_guard lock(mutex_);
  for (const auto& [log, writer] : writers_) writer->OnViewChanged();
}

void PartitionWriters::OnTopicDeleted(const Topic& topic) {
  const std::lock_guard lock(mutex_);
  for (const LogId log : topic.stream.logs) {
    if (const auto node = writers_.extract(log)) node.mapped()->OnDeleted();
  }
}

}  // namespace lakestream::server
