// Metadata, DescribeCluster and DescribeTopicPartitions.

#include <algorithm>
#include <atomic>
#include <set>
#include <utility>

#include "api/direct_catalog.h"
#include "kafka/protocol/messages/describe_cluster.h"
#include "kafka/protocol/messages/describe_topic_partitions.h"
#include "kafka/protocol/messages/metadata.h"
#include "lakestream/catalog.h"
#include "server/cluster/client_zones.h"
#include "server/cluster/membership.h"
#include "server/cluster/standbys.h"
#include "server/core/admin_log.h"
#include "server/core/router.h"
#include "server/group_state/stored_offsets.h"
#include "server/topics/replicas.h"
#include "server/topics/topic_admin.h"
#include "topic/topic_properties.h"

namespace lakestream::server {
namespace {

using namespace kafka::protocol;

/// After this, Metadata answers from the cache: clients need it most when the store is in trouble.
constexpr Duration kMetadataPatience = std::chrono::seconds(2);
constexpr std::int32_t kAutoCreateTimeoutMs = 5000;
constexpr std::size_t kMaxAutoCreations = 1000;
constexpr std::int32_t kMaxDescribedPartitions = 2000;

/// The cluster as one client sees it.
class ClientView {
 public:
  ClientView(const TopicAdmin& admin, const RequestContext& context, ZoneId route = 0)
      : view_(admin.gateway.membership.view()),
        // librdkafka forgets every address that a response omits, so it must get one after the last gateway has left.
        listed_(view_->nodes.empty() ? admin.gateway.membership.last_populated_view() : view_),
        route_(route),
        zones_(view_->Zones()),
        protocol_(context.session().protocol),
        listener_(context.session().listener),
        reachable_(ReachableGateways(*view_, context.session())) {}

  /// Lists the gateways, and returns the one for admin requests. Any of them could serve those.
  template <class Broker>
  std::int32_t ListBrokers(std::vector<Broker>& brokers, std::int32_t Broker::* id) const {
    for (const Node& node : listed_->nodes) {
      const Endpoint* const endpoint = node.EndpointFor(protocol_, listener_);
      if (endpoint == nullptr) continue;
      Broker& broker = brokers.emplace_back();
      broker.*id = node.id;
      broker.host = endpoint->host;
      broker.port = endpoint->port;
      if (!node.zone.empty()) broker.rack = node.zone;
    }
    return brokers.empty() ? -1 : brokers.front().*id;
  }

  /// Java and kafka-python connect only to brokers that a response has named, even when none of those responds.
  void ListStandbys(const std::vector<Node>& standbys,
                    std::vector<MetadataResponse::MetadataResponseBroker>& brokers) const {
    for (const Node& node : standbys) {
      const Endpoint* const endpoint = node.EndpointFor(protocol_, listener_);
      const auto same = [endpoint](const auto& one) {
        return one.host == endpoint->host && one.port == endpoint->port;
      };
      if (endpoint == nullptr || std::ranges::any_of(brokers, same)) continue;
      MetadataResponse::MetadataResponseBroker& broker = brokers.emplace_back();
      broker.node_id = node.id;
      broker.host = endpoint->host;
      broker.port = endpoint->port;
    }
  }

  /// Lists this gateway a second time, under its ID as a standby. Java still backs off from the previous holder's ID,
  /// and rebootstraps if it has no other broker.
  void ListFormerStandby(std::vector<MetadataResponse::MetadataResponseBroker>& brokers) const {
    const auto self = std::ranges::find(view_->nodes, view_->self_id, &Node::id);
    const Endpoint* const endpoint = self == view_->nodes.end() ? nullptr : self->EndpointFor(protocol_, listener_);
    if (endpoint == nullptr) return;
    MetadataResponse::MetadataResponseBroker& broker = brokers.emplace_back();
    broker.node_id = StandbyId(self->endpoints);
    broker.host = endpoint->host;
    broker.port = endpoint->port;
  }

  template <class Partition>
  void ListPartitions(const Topic& topic, std::int32_t from, std::int32_t to, std::vector<Partition>& out) const {
    out.reserve(static_cast<std::size_t>(to - from));
    const std::size_t factor = ReplicationFactorOf(topic);
    const std::shared_ptr<const Leaders> leaders = topic.placement->In(view_);
    for (std::int32_t i = from; i < to; ++i) {
      Partition& partition = out.emplace_back();
      partition.partition_index = i;
      // The view may not have the raise of a creation yet.
      partition.leader_epoch = std::max(view_->leader_epoch, topic.latest_epoch);
      const LogId log = topic.stream.logs[static_cast<std::size_t>(i)];
      partition.replica_nodes = ReplicasOf(*leaders, zones_, log, protocol_);
      AddDeclaredReplicas(reachable_, factor, partition.replica_nodes);
      if (route_ != 0) PutLeaderFirst(leaders->Of(log, route_), partition.replica_nodes);
      partition.isr_nodes = partition.replica_nodes;
      partition.leader_id = partition.replica_nodes.empty() ? -1 : partition.replica_nodes.front();
      if (partition.leader_id < 0) partition.error_code = ErrorCode::kLeaderNotAvailable;
    }
  }

 private:
  static void PutLeaderFirst(const Node* node, std::vector<std::int32_t>& replicas) {
    if (replicas.empty()) return;
    const auto leader = std::ranges::find(replicas, node->id);
    if (leader != replicas.end()) std::iter_swap(replicas.begin(), leader);
  }

  const std::shared_ptr<const ClusterView> view_;
  const std::shared_ptr<const ClusterView> listed_;
  const ZoneId route_;
  const std::vector<std::string> zones_;
  const SecurityProtocol protocol_;
  const std::string listener_;
  const std::vector<std::int32_t> reachable_;
};

bool MayDescribe(const RequestContext& context, std::string_view topic) {
  return context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, topic);
}

std::int32_t ClusterOperations(const RequestContext& context) {
  if (!context.AllowedOnCluster(AclOperation::kDescribe)) return 0;
  return context.AuthorizedOperations(ResourceType::kCluster, kClusterResource);
}

/// A topic of a Metadata response, before its partitions are listed.
struct MetadataItem {
  std::optional<std::string> name;
  Uuid id = {};
  TopicPtr topic = nullptr;
  ErrorCode error = ErrorCode::kNone;
  bool create = false;
};

MetadataItem ResolveById(TopicAdmin& admin, const RequestContext& context, const Uuid& id, bool fresh) {
  const Result<TopicPtr> found = admin.cache.Lookup(id);
  MetadataItem item = {std::nullopt, id, found.ok() ? *found : nullptr};
  if (item.topic == nullptr) {
    item.error = fresh && found.ok() ? ErrorCode::kUnknownTopicId : ErrorCode::kLeaderNotAvailable;
  } else if (MayDescribe(context, item.topic->name)) {
    item.name = item.topic->name;
  } else {
    item.error = ErrorCode::kTopicAuthorizationFailed;
  }
  return item;
}

MetadataItem ResolveByName(TopicAdmin& admin, const RequestContext& context, const std::string& name, bool fresh,
                           bool create) {
  const Result<TopicPtr> found = admin.cache.Lookup(name);
  MetadataItem item = {name, Uuid(), found.ok() ? *found : nullptr};
  if (!MayDescribe(context, name)) {
    item.error = ErrorCode::kTopicAuthorizationFailed;
  } else if (item.topic != nullptr) {
    return item;
  } else if (!found.ok()) {
    item.error = ErrorCode::kLeaderNotAvailable;
  } else if (name == kOffsetsTopic && admin.offsets_topic_enabled) {
    // Clients expect it to exist, but copying commits costs writes, so it is created for the first that asks.
    item.create = fresh;
    item.error = ErrorCode::kLeaderNotAvailable;
  } else if (create && !context.AllowedOnCluster(AclOperation::kCreate) &&
             !context.Allowed(AclOperation::kCreate, ResourceType::kTopic, name)) {
    item.error = ErrorCode::kTopicAuthorizationFailed;
  } else if (!ValidateTopicName(name).ok()) {
    item.error = ErrorCode::kInvalidTopicException;
  } else {
    item.create = fresh && create && !IsReservedTopic(name);
    item.error = fresh && !item.create ? ErrorCode::kUnknownTopicOrPartition : ErrorCode::kLeaderNotAvailable;
  }
  return item;
}

Task<void> AutoCreate(TopicAdmin& admin, RequestContext& context, std::vector<MetadataItem>* items) {
  std::vector<TopicAdmin::NewTopic> topics;
  std::vector<MetadataItem*> missing;
  const auto claim = admin.quota.NewClaim();
  for (MetadataItem& item : *items) {
    if (!item.create || missing.size() == kMaxAutoCreations) continue;
    TopicAdmin::NewTopic topic = {item.name.value_or(""), admin.default_partitions};
    if (topic.name == kOffsetsTopic) {
      topic.partitions = 1;
      topic.properties = {{"cleanup.policy", "delete"}, {"retention.bytes", "-1"}, {"retention.ms", "86400000"}};
    }
    admin.cache.configs()->CompleteNewTopic(topic.properties);
    DeclareReplicationFactor(admin.default_replication_factor, topic.properties);
    if (topic.name != kOffsetsTopic &&
        !claim->Add(context, topic.name, TopicWeight(topic.partitions, topic.properties)).ok()) {
      item.error = ErrorCode::kPolicyViolation;
      continue;
    }
    if (topic.name != kOffsetsTopic && !context.AdmitMutations(topic.partitions, true)) continue;
    topics.push_back(std::move(topic));
    missing.push_back(&item);
  }
  const OpContext op = admin.WithTimeout(context, kAutoCreateTimeoutMs);
  const std::vector<Result<StreamMetadata>> created = co_await admin.Create(op, std::move(topics), *claim);
  for (std::size_t i = 0; i < missing.size(); ++i) {
    MetadataItem& item = *missing[i];
    const std::string name = item.name.value_or("");
    if (created[i].ok()) {
      LogAdminChange(context, {"auto_create", "Topic", name},
                     {{"partitions", std::to_string(created[i]->logs.size())}});
    }
    item.topic = admin.cache.Find(name);
    if (item.topic != nullptr) item.error = ErrorCode::kNone;
    if (item.topic != nullptr || created[i].status().code() != StatusCode::kAlreadyExists) continue;
    const Result<std::optional<StreamListing>> other = co_await direct::FindStream(admin.gateway.catalog, op, name);
    // Retrying does not help if the name belongs to a stream that is not a topic.
    if (other.ok() && *other && (*other)->id.name == name) item.error = ErrorCode::kInvalidTopicException;
  }
}

/// When a listing may next look for committed offsets.
using OffsetsLookup = std::shared_ptr<std::atomic<MonotonicTime>>;

/// Kafka lists __consumer_offsets once a group has been used. Here the first listing after that creates it.
Task<void> RevealOffsetsTopic(TopicAdmin& admin, OffsetsLookup due, RequestContext& context) {
  constexpr Duration kLookupTime = std::chrono::seconds(1);
  Runtime& runtime = admin.gateway.runtime;
  if (!admin.offsets_topic_enabled || admin.cache.Find(kOffsetsTopic) != nullptr) co_return;
  if (runtime.Now() < due->load() || !MayDescribe(context, kOffsetsTopic)) co_return;
  *due = runtime.Now() + (2 * kLookupTime);
  const OpContext op = context.op().WithDeadline(runtime.Now() + kLookupTime);
  const bool used = co_await groups::AnyStoredOffsets(runtime, admin.gateway.metadata, op);
  std::vector<MetadataItem> items(1, ResolveByName(admin, context, std::string(kOffsetsTopic), true, false));
  if (used) co_await AutoCreate(admin, context, &items);
  *due = runtime.Now() + kLookupTime;
}

/// Admin clients call every broker. Most ask without topics, but that of kafka-python 2 asks for all, and librdkafka's
/// uses any response.
bool MayNameStandbys(RequestContext& context, bool all_topics, bool some_topics) {
  const ClientSoftware software = context.software();
  if (software == ClientSoftware::kKafkaPython2) {
    // Its producer first asks for all topics too, and then may not ask again for five minutes.
    const bool not_admin = context.session().has_fetched || context.client_id().starts_with("kafka-python-producer");
    return some_topics || (all_topics && not_admin);
  }
  return (all_topics || some_topics) && (software == ClientSoftware::kJava || software == ClientSoftware::kKafkaPython);
}

Task<MetadataResponse> HandleMetadata(TopicAdmin& admin, OffsetsLookup lookup, const ClientZones& zones,
                                      RequestContext& context, MetadataRequest request) {
  const bool all = !request.topics || (context.version() == 0 && request.topics->empty());
  bool fresh = true;
  if (all || !request.topics->empty()) {
    const OpContext patient = context.op().WithDeadline(admin.gateway.runtime.Now() + kMetadataPatience);
    const Status refreshed = co_await admin.cache.Refresh(patient);
    fresh = refreshed.ok();
  }
  ZoneId route = zones.Of(context);
  if (fresh && (all || !request.topics->empty())) route = co_await zones.RouteOf(context);
  std::vector<MetadataItem> items;
  if (all) {
    if (fresh) co_await RevealOffsetsTopic(admin, lookup, context);
    // Nothing is charged for the listing, so it must not be kept across a wait.
    co_await admin.gateway.membership.NoticeChanges(context.op());
    for (const TopicPtr& topic : admin.cache.List()) {
      if (MayDescribe(context, topic->name)) items.push_back(MetadataItem{topic->name, topic->id, topic});
    }
    for (const UnreadableTopic& topic : admin.cache.ListUnreadable()) {
      if (!MayDescribe(context, topic.name)) continue;
      items.push_back(MetadataItem{topic.name, topic.id, nullptr, ErrorCode::kLeaderNotAvailable});
    }
  } else {
    const bool create = admin.auto_create && request.allow_auto_topic_creation;
    std::set<std::string_view> names;
    std::set<Uuid> ids;
    for (const MetadataRequest::MetadataRequestTopic& wanted : *request.topics) {
      if (context.version() < 12 && (!wanted.name || !wanted.topic_id.IsZero())) {
        items.push_back(MetadataItem{wanted.name, wanted.topic_id, nullptr, ErrorCode::kInvalidRequest});
      } else if (!wanted.name || !wanted.topic_id.IsZero()) {
        if (ids.insert(wanted.topic_id).second) items.push_back(ResolveById(admin, context, wanted.topic_id, fresh));
      } else if (names.insert(*wanted.name).second) {
        items.push_back(ResolveByName(admin, context, *wanted.name, fresh, create));
      }
    }
    co_await AutoCreate(admin, context, &items);
    co_await admin.gateway.membership.NoticeChanges(context.op());
  }

  const ClientView view(admin, context, route);
  MetadataResponse response;
  response.cluster_id = admin.gateway.cluster_id;
  response.controller_id = view.ListBrokers(response.brokers, &MetadataResponse::MetadataResponseBroker::node_id);
  if (MayNameStandbys(context, all, !all && !request.topics->empty())) {
    Membership& membership = admin.gateway.membership;
    view.ListStandbys(membership.standbys().List(), response.brokers);
    const bool took_over = !membership.standbys().role().id.empty() && membership.recently_moved();
    if (took_over && context.software() == ClientSoftware::kJava) view.ListFormerStandby(response.brokers);
  }
  if (request.include_cluster_authorized_operations)
    response.cluster_authorized_operations = ClusterOperations(context);
  for (MetadataItem& item : items) {
    MetadataResponse::MetadataResponseTopic& out = response.topics.emplace_back();
    out.error_code = item.error;
    out.name = context.version() < 12 ? item.name.value_or("") : item.name;
    out.topic_id = item.id;
    if (request.include_topic_authorized_operations && item.name && MayDescribe(context, *item.name)) {
      out.topic_authorized_operations = context.AuthorizedOperations(ResourceType::kTopic, *item.name);
    }
    if (item.error != ErrorCode::kNone) continue;
    out.topic_id = item.topic->id;
    out.is_internal = item.topic->internal();
    view.ListPartitions(*item.topic, 0, item.topic->partitions(), out.partitions);
  }
  co_return response;
}

Task<DescribeClusterResponse> HandleDescribeCluster(TopicAdmin& admin, RequestContext& context,
                                                    DescribeClusterRequest request) {
  constexpr std::int8_t kBrokerEndpoint = 1;
  constexpr std::int8_t kControllerEndpoint = 2;
  DescribeClusterResponse response;
  if (request.endpoint_type != kBrokerEndpoint) {
    response.error_code = request.endpoint_type == kControllerEndpoint ? ErrorCode::kMismatchedEndpointType
                                                                       : ErrorCode::kUnsupportedEndpointType;
    response.error_message = "Gateways have only broker endpoints.";
    co_return response;
  }
  response.cluster_id = admin.gateway.cluster_id;
  response.controller_id =
      ClientView(admin, context)
          .ListBrokers(response.brokers, &DescribeClusterResponse::DescribeClusterBroker::broker_id);
  if (request.include_cluster_authorized_operations)
    response.cluster_authorized_operations = ClusterOperations(context);
  co_return response;
}

Task<DescribeTopicPartitionsResponse> HandleDescribeTopicPartitions(TopicAdmin& admin, OffsetsLookup lookup,
                                                                    const ClientZones& zones, RequestContext& context,
                                                                    DescribeTopicPartitionsRequest request) {
  const Status refreshed = co_await admin.cache.Refresh(context.op());
  if (refreshed.ok() && request.topics.empty()) co_await RevealOffsetsTopic(admin, lookup, context);
  const DescribeTopicPartitionsRequest::Cursor cursor =
      request.cursor.value_or(DescribeTopicPartitionsRequest::Cursor());
  std::set<std::string> names;
  for (auto& topic : request.topics) names.insert(std::move(topic.name));
  const bool invalid =
      cursor.partition_index < 0 || (request.cursor && !request.topics.empty() && !names.contains(cursor.topic_name));
  if (request.topics.empty()) {
    for (const TopicPtr& topic : admin.cache.List()) {
      if (MayDescribe(context, topic->name)) names.insert(topic->name);
    }
    for (const UnreadableTopic& topic : admin.cache.ListUnreadable()) {
      if (MayDescribe(context, topic.name)) names.insert(topic.name);
    }
  }
  const ClientView view(admin, context, zones.Of(context));
  DescribeTopicPartitionsResponse response;
  std::int32_t room = std::clamp(request.response_partition_limit, 1, kMaxDescribedPartitions);
  for (auto name = invalid ? names.begin() : names.lower_bound(cursor.topic_name); name != names.end(); ++name) {
    if (room == 0) {
      response.next_cursor = DescribeTopicPartitionsResponse::Cursor{*name, 0};
      break;
    }
    auto& out = response.topics.emplace_back();
    out.name = *name;
    if (invalid || !MayDescribe(context, *name)) {
      out.error_code = invalid ? ErrorCode::kInvalidRequest : ErrorCode::kTopicAuthorizationFailed;
      continue;
    }
    out.topic_authorized_operations = context.AuthorizedOperations(ResourceType::kTopic, *name);
    const Result<TopicPtr> found = admin.cache.Lookup(*name);
    const TopicPtr topic = found.ok() ? *found : nullptr;
    if (topic == nullptr) {
      out.error_code =
          refreshed.ok() && found.ok() ? ErrorCode::kUnknownTopicOrPartition : ErrorCode::kLeaderNotAvailable;
      if (!ValidateTopicName(*name).ok()) out.error_code = ErrorCode::kInvalidTopicException;
      continue;
    }
    out.topic_id = topic->id;
    out.is_internal = topic->internal();
    const std::int32_t from = *name == cursor.topic_name ? std::min(cursor.partition_index, topic->partitions()) : 0;
    const std::int32_t to = std::min(topic->partitions(), from + room);
    view.ListPartitions(*topic, from, to, out.partitions);
    for (auto& partition : out.partitions) partition.last_known_elr = partition.eligible_leader_replicas.emplace();
    room -= to - from;
    if (to == topic->partitions()) continue;
    response.next_cursor = DescribeTopicPartitionsResponse::Cursor{*name, to};
    break;
  }
  co_return response;
}

}  // namespace

void AddMetadataApis(Router& router, TopicAdmin& admin) {
  const auto lookup = std::make_shared<std::atomic<MonotonicTime>>(MonotonicTime::min());
  const ClientZones zones(admin.gateway);
  router.Add<MetadataRequest>(std::bind_front(HandleMetadata, std::ref(admin), lookup, zones));
  router.Add<DescribeClusterRequest>(std::bind_front(HandleDescribeCluster, std::ref(admin)));
  router.Add<DescribeTopicPartitionsRequest>(
      std::bind_front(HandleDescribeTopicPartitions, std::ref(admin), lookup, zones));
}

}  // namespace lakestream::server
