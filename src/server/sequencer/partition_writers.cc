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

PartitionWriters::PartitionWriters(GatewayContext& gateway, TopicCache& topics, Transactions& transactions,
                                   StoredHook on_stored)
    : context_(gateway, transactions, std::move(on_stored)), topics_(topics) {
  gateway.membership.OnChange([this] { OnViewChanged(); });
  topics_.OnChange([this](const TopicPtr& before, const TopicPtr& after) {
    if (after == nullptr) OnTopicDeleted(*before);
  });
}

std::shared_ptr<PartitionWriter> PartitionWriters::For(const Topic& topic, LogId log, ZoneId zone) {
  const MutexLock lock(mutex_);
  auto found = writers_.find(log);
  if (found == writers_.end()) {
    // If the cache still has the topic, OnTopicDeleted comes after this and removes the new writer.
    if (topics_.Find(topic.id) == nullptr) return nullptr;
    found = writers_.try_emplace(log).first;
  }
  std::shared_ptr<PartitionWriter>& writer = found->second[zone];
  if (writer == nullptr) writer = std::make_shared<PartitionWriter>(context_, log, zone);
  return writer;
}

void PartitionWriters::NoteLogStart(const Topic& topic, LogId log, Offset start) {
  if (For(topic, log) == nullptr) return;
  const MutexLock lock(mutex_);
  const auto found = writers_.find(log);
  if (found == writers_.end()) return;
  for (const auto& [zone, writer] : found->second) writer->NoteLogStart(start);
}

void PartitionWriters::OnViewChanged() {
  const MutexLock lock(mutex_);
  for (const auto& [log, by_zone] : writers_) {
    for (const auto& [zone, writer] : by_zone) writer->OnViewChanged();
  }
}

void PartitionWriters::OnTopicDeleted(const Topic& topic) {
  const MutexLock lock(mutex_);
  for (const LogId log : topic.stream.logs) {
    const auto node = writers_.extract(log);
    if (node.empty()) continue;
    for (const auto& [zone, writer] : node.mapped()) writer->OnDeleted();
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
