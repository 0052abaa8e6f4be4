#include "server/topics/topic_admin.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "format/topic_record.h"
#include "lakestream/catalog.h"
#include "log/catalog/binding.h"
#include "runtime/when_all.h"
#include "server/cluster/cluster_view.h"
#include "server/core/settings.h"
#include "server/topics/await.h"

namespace lakestream::server {

using kafka::protocol::ErrorCode;

AdminResult AdminResult::OfStore(const Status& status) {
  if (status.ok()) return {};
  const StatusCode code = status.code();
  const bool permanent = code == StatusCode::kCorrupt || code == StatusCode::kUnimplemented ||
                         code == StatusCode::kInternal || code == StatusCode::kPermissionDenied ||
                         code == StatusCode::kInvalidArgument;
  return {permanent ? ErrorCode::kUnknownServerError : ErrorCode::kRequestTimedOut, status.ToString()};
}

AdminResult AdminResult::UnknownTopic() {
  return {ErrorCode::kUnknownTopicOrPartition, "This server does not host this topic-partition."};
}

AdminResult AdminResult::TopicDenied() { return {ErrorCode::kTopicAuthorizationFailed, "Topic authorization failed."}; }

AdminResult ValidateTopicName(std::string_view name) {
  constexpr std::size_t kMaxTopicName = 249;
  if (name.empty() || name.size() > kMaxTopicName || name == "." || name == ".." || !CheckTopicName(name).ok()) {
    return {ErrorCode::kInvalidTopicException,
            "A topic name must have 1 to 249 ASCII letters, digits, '.', '_' and '-', and must not be '.' or '..'."};
  }
  if (IsTopicStreamName(name)) {
    return {ErrorCode::kInvalidTopicException, "A topic name must not end in '-topic-id-' and a topic ID."};
  }
  return {};
}

bool IsInternalTopic(std::string_view name) {
  return name == "__consumer_offsets" || name == "__transaction_state" || name == "__share_group_state" ||
         name == "__cluster_metadata";
}

std::vector<std::int32_t> ReplicasOf(const ClusterView& view, const std::vector<std::string>& zones, LogId log,
                                     SecurityProtocol protocol) {
  const Node* const leader = view.LeaderOf(log);
  if (leader == nullptr || leader->EndpointFor(protocol) == nullptr) return {};
  std::vector<std::int32_t> replicas(1, leader->id);
  for (const std::string& zone : zones) {
    const Node* const replica = zone == leader->zone ? nullptr : view.ReplicaOf(log, zone);
    if (replica != nullptr && replica->EndpointFor(protocol) != nullptr) replicas.push_back(replica->id);
  }
  return replicas;
}

TopicAdmin::TopicAdmin(GatewayContext& gateway_context, TopicCache& topic_cache)
    : gateway(gateway_context),
      cache(topic_cache),
      default_partitions(static_cast<std::int32_t>(gateway.settings.Int("num.partitions", 1, 1, kMaxTopicPartitions))),
      default_replication_factor(
          static_cast<std::int16_t>(gateway.settings.Int("default.replication.factor", 1, 1, INT16_MAX))),
      auto_create(gateway.settings.Bool("auto.create.topics.enable", true)),
      delete_enabled(gateway.settings.Bool("delete.topic.enable", true)) {}

OpContext TopicAdmin::WithTimeout(const RequestContext& request, std::int32_t timeout_ms) const {
  // Some clients send 0 and expect the change to be made all the same.
  const std::chrono::milliseconds timeout(timeout_ms > 0 ? std::clamp(timeout_ms, 1000, 300'000) : 20'000);
  return request.op().WithDeadline(gateway.runtime.Now() + timeout);
}

Task<std::vector<Result<StreamMetadata>>> TopicAdmin::Create(OpContext context, std::vector<NewTopic> topics) {
  constexpr std::size_t kCreationsAtOnce = 64;
  std::vector<Result<StreamMetadata>> results;
  if (topics.empty()) co_return results;
  while (results.size() < topics.size()) {
    if (const Status alive = context.Check(gateway.runtime.Now()); !alive.ok()) {
      results.resize(topics.size(), alive);
      break;
    }
    std::vector<Task<Result<StreamMetadata>>> creations;
    for (std::size_t i = results.size(); i < std::min(topics.size(), results.size() + kCreationsAtOnce); ++i) {
      NewTopic& topic = topics[i];
      cache.configs().AddRetentionDefaults(topic.properties);
      creations.push_back(AwaitOrDetach(
          gateway.runtime, context,
          gateway.catalog.CreateStream(topic.name, topic.partitions, Binding::kKafka, std::move(topic.properties))));
    }
    std::vector<Result<StreamMetadata>> created = co_await WhenAll(gateway.runtime, std::move(creations));
    std::ranges::move(created, std::back_inserter(results));
  }
  // If this fails, the next request that misses a topic refreshes the cache.
  (void)co_await cache.Refresh(context);
  const auto missing = [this](const NewTopic& topic) { return cache.Find(topic.name) == nullptr; };
  if (std::ranges::any_of(topics, missing)) (void)co_await cache.Rescan(std::move(context));
  co_return results;
}

}  // namespace lakestream::server
