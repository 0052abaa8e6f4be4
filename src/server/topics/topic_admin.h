#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kafka/protocol/error_code.h"
#include "server/core/request_context.h"
#include "server/core/service.h"
#include "server/topics/partition_quota.h"
#include "server/topics/topic_cache.h"
#include "server/topics/topic_configs.h"

// What the handlers of this folder share.

namespace lakestream::server {

struct ClusterView;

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
std::vector<std::int32_t> ReplicasOf(const ClusterView& view, const std::vector<std::string>& zones, LogId log,
                                     SecurityProtocol protocol);

class TopicAdmin {
 public:
  struct NewTopic {
    std::string name;
    std::int32_t partitions = 1;
    Properties properties = {};
  };

  TopicAdmin(GatewayContext& gateway_context, TopicCache& topic_cache);

  /// Creates topics, and returns once the cache shows them. Requires: they were added to `claim`.
  Task<std::vector<Result<StreamMetadata>>> Create(OpContext context, std::vector<NewTopic> topics,
                                                   PartitionQuota::Claim& claim);
  /// Starts to delete a stream, which continues after the request has ended.
  Future<Status> StartDrop(const std::string& stored_name);
  /// Leaves unfinished deletions to garbage collection, so that they do not delay a shutdown.
  void CancelDrops();
  /// Sets `topic` and returns ok, or returns why there is none. `refreshed` is the result of the cache's Refresh.
  AdminResult Resolve(const Status& refreshed, std::string_view name, TopicPtr& topic) const;
  /// The request's context with the deadline of an admin request's timeout_ms.
  OpContext WithTimeout(const RequestContext& request, std::int32_t timeout_ms = 30'000) const;

  GatewayContext& gateway;
  TopicCache& cache;
  const PartitionQuota quota;
  const std::int32_t default_partitions;
  const std::int16_t default_replication_factor;
  const bool auto_create;
  const bool delete_enabled;
  const bool offsets_topic_enabled;

 private:
  struct Drops;
  const std::shared_ptr<Drops> drops_;  ///< shared with their callbacks, which can outlive this
};

// Each adds the handlers of one source file. `admin` outlives the router.
void AddMetadataApis(Router& router, TopicAdmin& admin);
void AddTopicApis(Router& router, TopicAdmin& admin);
void AddConfigApis(Router& router, TopicAdmin& admin);
void AddAlterConfigApis(Router& router, TopicAdmin& admin);
void AddReplicaApis(Router& router, TopicAdmin& admin);

}  // namespace lakestream::server
