#include "server/sequencer/partition_writers.h"

#include <utility>

#include "server/cluster/membership.h"
#include "server/topics/topic_cache.h"

namespace lakestream::server {
namespace {

constexpr Duration kDrainPoll = std::chrono::milliseconds(5);

Task<void> AwaitZero(Runtime& runtime, OpContext context, const std::atomic<std::int64_t>& count) {
  Status slept;
  while (count > 0 && slept.ok()) slept = co_await SleepFor(runtime, context, kDrainPoll);
}

}  // namespace

PartitionWriters::PartitionWriters(GatewayContext& gateway, TopicCache& topics, StoredHook on_stored)
    : context_(gateway, std::move(on_stored)), topics_(topics) {
  gateway.membership.OnChange([this] { OnViewChanged(); });
  topics_.OnChange([this](const TopicPtr& before, const TopicPtr& after) {
    if (after == nullptr) OnTopicDeleted(*before);
  });
}

std::shared_ptr<PartitionWriter> PartitionWriters::For(const Topic& topic, LogId log) {
  const MutexLock lock(mutex_);
  if (const auto found = writers_.find(log); found != writers_.end()) return found->second;
  // If the cache still has the topic, OnTopicDeleted comes after this and removes the new writer.
  if (topics_.Find(topic.id) == nullptr) return nullptr;
  return writers_[log] = std::make_shared<PartitionWriter>(context_, log);
}

void PartitionWriters::OnViewChanged() {
  const MutexLock lock(mutex_);
  for (const auto& [log, writer] : writers_) writer->OnViewChanged();
}

void PartitionWriters::OnTopicDeleted(const Topic& topic) {
  const MutexLock lock(mutex_);
  for (const LogId log : topic.stream.logs) {
    if (const auto node = writers_.extract(log)) node.mapped()->OnDeleted();
  }
}

Task<void> PartitionWriters::Drain(OpContext context) {
  context_.draining = true;
  OnViewChanged();
  return AwaitZero(context_.runtime, std::move(context), context_.stats.sequencers);
}

Task<void> PartitionWriters::Stop(OpContext context) {
  co_await AwaitZero(context_.runtime, std::move(context), context_.stats.buffered_bytes);
  {
    CallbackFence& fence = *context_.fence;
    const WriterMutexLock lock(fence.mutex);
    fence.closed = true;
  }
  context_.stop.request_stop();
  co_await context_.gate.Close();
}

}  // namespace lakestream::server
