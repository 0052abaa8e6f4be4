#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "kafka/protocol/error_code.h"
#include "runtime/gate.h"
#include "server/core/request_context.h"
#include "server/core/service.h"
#include "server/topics/partition_quota.h"
#include "server/topics/topic_cache.h"
#include "server/topics/topic_configs.h"

// What the handlers of this folder share.

namespace lakestream::server {

namespace groups {
class GroupConfigs;
}

inline constexpr std::int32_t kMaxTopicPartitions = 10'000;

/// The outcome of one item of an admin request.
struct AdminResult {
  kafka::protocol::ErrorCode code = kafka::protocol::ErrorCode::kNone;
  std::string message = {};

  bool ok() const { return code == kafka::protocol::ErrorCode::kNone; }
  /// A failure of the store. It is retriable unless retrying cannot help.
  static AdminResult OfStore(const Status& status);
  /// The result of PartitionQuota::Claim::Add.
  static AdminResult OfQuota(const Status& status);
  static AdminResult UnknownTopic();
  static AdminResult TopicDenied();
  static AdminResult ShortOfMemory();
  static AdminResult EmptyGroupName() {
    return {kafka::protocol::ErrorCode::kInvalidRequest, "Group name must not be empty."};
  }
  /// Charges the client's quota for creating or deleting partitions. `can_retry`: it knows the error for that.
  static AdminResult OfMutations(RequestContext& context, std::int64_t partitions, bool can_retry);
  template <class Response>
  void CopyTo(Response& response) const {
    response.error_code = code;
    if (!ok()) response.error_message = message;
  }
};

/// Kafka's rules for topic names.
AdminResult ValidateTopicName(std::string_view name);
/// Whether Kafka keeps its own state in a topic of this name. Clients cannot create one.
bool IsReservedTopic(std::string_view name);

/// The leader, then the gateway that serves reads in each other zone. Empty if there is no leader for the protocol.
std::vector<std::int32_t> ReplicasOf(const Leaders& leaders, const std::vector<std::string>& zones, LogId log,
                                     SecurityProtocol protocol);

class TopicAdmin {
 public:
  struct NewTopic {
    std::string name;
    std::int32_t partitions = 1;
    Properties properties = {};
  };

  TopicAdmin(GatewayContext& gateway_context, TopicCache& topic_cache, groups::GroupConfigs& configs_of_groups);

  /// Creates topics, and returns once the cache shows them. Requires: they were added to `claim`.
  Task<std::vector<Result<StreamMetadata>>> Create(OpContext context, std::vector<NewTopic> topics,
                                                   PartitionQuota::Claim& claim);
  /// Starts to delete a stream, which continues after the request has ended.
  Future<Status> StartDrop(const std::string& stored_name);
  /// For a change that is passed to Apply.
  OpContext ChangeContext() const { return OpContext().WithCancel(stop_changes_.get_token()); }
  /// Waits for a change until the context ends. The change runs to its end regardless, and keeps `claim` until then.
  template <class T>
  Task<Result<T>> Apply(OpContext context, PartitionQuota::Claim& claim, Task<Result<T>> change) {
    const Future<Result<T>> result(gateway.runtime.executor);
    changes_.Spawn(RunChange(std::move(change), claim.shared_from_this(), result));
    const Status ready = co_await result.Ready(std::move(context));
    if (!ready.ok()) co_return ready;
    co_return std::move(result.value());
  }
  /// Waits for changes until the deadline. Leaves unfinished deletions to garbage collection.
  Task<void> Stop(OpContext context);
  /// Sets `topic` and returns ok, or returns why there is none. `refreshed` is the result of the cache's Refresh.
  AdminResult Resolve(const Status& refreshed, std::string_view name, TopicPtr& topic) const;
  /// The request's context with the deadline of an admin request's timeout_ms.
  OpContext WithTimeout(const RequestContext& request, std::int32_t timeout_ms = 30'000) const;

  GatewayContext& gateway;
  TopicCache& cache;
  groups::GroupConfigs& group_configs;
  const PartitionQuota quota;
  const bool adopted;  ///< the deployment is another implementation's
  const std::int32_t default_partitions;
  const std::int16_t default_replication_factor;
  const bool auto_create;
  const bool delete_enabled;
  const bool offsets_topic_enabled;
  /// See TopicsService::BeforeDrop.
  std::function<Task<void>(OpContext, std::string)> before_drop;

 private:
  template <class T>
  static Task<void> RunChange(Task<T> change, std::shared_ptr<PartitionQuota::Claim> claim, Future<T> result) {
    T outcome = co_await change;
    claim.reset();
    result.Set(std::move(outcome));
  }
  Task<void> RunDrop(std::string stored_name, Future<Status> dropped);

  std::stop_source stop_drops_;
  std::stop_source stop_changes_;
  Gate changes_;
};

// Each adds the handlers of one source file. `admin` outlives the router.
void AddMetadataApis(Router& router, TopicAdmin& admin);
void AddTopicApis(Router& router, TopicAdmin& admin);
void AddConfigApis(Router& router, TopicAdmin& admin);
void AddAlterConfigApis(Router& router, TopicAdmin& admin);
void AddReplicaApis(Router& router, TopicAdmin& admin);

}  // namespace lakestream::server
