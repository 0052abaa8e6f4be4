// DescribeConfigs, AlterConfigs, IncrementalAlterConfigs and ListConfigResources.

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "kafka/protocol/messages/alter_configs.h"
#include "kafka/protocol/messages/describe_configs.h"
#include "kafka/protocol/messages/incremental_alter_configs.h"
#include "kafka/protocol/messages/list_config_resources.h"
#include "lakestream/catalog.h"
#include "runtime/when_all.h"
#include "server/cluster/membership.h"
#include "server/core/router.h"
#include "server/core/settings.h"
#include "server/topics/await.h"
#include "server/topics/topic_admin.h"

namespace lakestream::server {
namespace {

using namespace kafka::protocol;
using DescribedConfig = DescribeConfigsResponse::DescribeConfigsResourceResult;
using ConfigChange = IncrementalAlterConfigsRequest::AlterableConfig;
using ResourceChange = IncrementalAlterConfigsRequest::AlterConfigsResource;

constexpr std::int8_t kTopicConfigs = 2;
constexpr std::int8_t kBrokerConfigs = 4;
constexpr std::int8_t kLoggerConfigs = 8;
constexpr std::int8_t kClientMetricsConfigs = 16;
constexpr std::int8_t kGroupConfigs = 32;

constexpr std::int8_t kSetConfig = 0;
constexpr std::int8_t kDeleteConfig = 1;
constexpr std::int8_t kAppendConfig = 2;
constexpr std::int8_t kSubtractConfig = 3;

/// A described resource takes a few kilobytes, however small it is in the request.
constexpr std::size_t kMaxDescribedResources = 20'000;
constexpr std::size_t kResourcesPerYield = 256;

bool IsKnownResourceType(std::int8_t type) {
  return type == kTopicConfigs || type == kBrokerConfigs || type == kLoggerConfigs || type == kClientMetricsConfigs ||
         type == kGroupConfigs;
}

AdminResult AuthorizeConfigs(const RequestContext& context, AclOperation operation, std::int8_t type,
                             const std::string& name) {
  if (!IsKnownResourceType(type)) return {ErrorCode::kInvalidRequest, "Unknown resource type " + std::to_string(type)};
  if (type == kTopicConfigs) {
    return context.Allowed(operation, ResourceType::kTopic, name) ? AdminResult() : AdminResult::TopicDenied();
  }
  if (type == kGroupConfigs) {
    if (context.Allowed(operation, ResourceType::kGroup, name)) return {};
    return {ErrorCode::kGroupAuthorizationFailed, "Group authorization failed."};
  }
  if (context.AllowedOnCluster(operation)) return {};
  return {ErrorCode::kClusterAuthorizationFailed, "Cluster authorization failed."};
}

/// `values` is the value in effect, followed by those that it overrides.
DescribedConfig DescribeConfig(std::string_view name, ConfigType type, const std::vector<ConfigValue>& values) {
  DescribedConfig config;
  config.name = name;
  config.value = values.front().value;
  config.config_source = static_cast<std::int8_t>(values.front().source);
  config.config_type = static_cast<std::int8_t>(type);
  config.documentation.reset();
  for (const ConfigValue& value : values) {
    if (value.name.empty()) continue;
    config.synonyms.push_back({std::string(value.name), value.value, static_cast<std::int8_t>(value.source)});
  }
  return config;
}

DescribedConfig DescribeSetting(const std::string& name, const Settings::Entry& entry) {
  ConfigType type = ConfigType::kString;
  if (entry.type == Settings::Type::kBool) type = ConfigType::kBool;
  if (entry.type == Settings::Type::kInt) type = entry.value.size() < 10 ? ConfigType::kInt : ConfigType::kLong;
  std::optional<std::string> documentation;
  for (const ConfigDefinition& definition : TopicConfigs::All()) {
    if (definition.broker_name != name) continue;
    type = definition.type;
    documentation = definition.documentation;
  }
  std::vector<ConfigValue> values;
  if (entry.given) values.push_back({name, entry.value, ConfigSource::kStaticBroker});
  values.push_back({name, entry.default_value, ConfigSource::kDefault});
  DescribedConfig config = DescribeConfig(name, type, values);
  config.read_only = true;
  config.documentation = std::move(documentation);
  for (const std::string_view word : {"password", "secret", "jaas", "keystore.key", "token"}) {
    config.is_sensitive |= name.find(word) != std::string::npos;
  }
  if (config.is_sensitive) {
    config.value.reset();
    config.synonyms.clear();
  }
  return config;
}

AdminResult DescribeBroker(TopicAdmin& admin, const std::string& name, std::vector<DescribedConfig>& configs) {
  if (name.empty()) return {};  // the cluster's dynamic defaults, of which there are none
  const std::shared_ptr<const ClusterView> view = admin.gateway.membership.view();
  const std::string self = std::to_string(view->self_id);
  if (name != self) return {ErrorCode::kInvalidRequest, "Unexpected broker id, expected " + self + " or empty string."};
  std::map<std::string, Settings::Entry> entries = admin.gateway.settings.entries();
  entries["broker.id"] = entries["node.id"] = Settings::Entry{Settings::Type::kInt, self, "-1", true};
  const auto list = [](const std::vector<Endpoint>& endpoints) {
    std::vector<std::string> items(endpoints.size());
    std::ranges::transform(endpoints, items.begin(), &Endpoint::ToString);
    return Settings::Entry{Settings::Type::kText, JoinList(items), "", true};
  };
  entries["listeners"] = list(admin.gateway.listeners);
  if (const Node* const node = view->Find(view->self_id)) entries["advertised.listeners"] = list(node->endpoints);
  for (const auto& [setting, entry] : entries) configs.push_back(DescribeSetting(setting, entry));
  return {};
}

/// A group has no overrides, so it reports the gateway's settings.
AdminResult DescribeGroup(TopicAdmin& admin, const std::string& name, std::vector<DescribedConfig>& configs) {
  if (name.empty()) return {ErrorCode::kInvalidRequest, "Group name must not be empty."};
  for (const std::string config : {"consumer.heartbeat.interval.ms", "consumer.session.timeout.ms"}) {
    const auto entry = admin.gateway.settings.entries().find("group." + config);
    if (entry == admin.gateway.settings.entries().end()) continue;
    configs.push_back(DescribeSetting(entry->first, entry->second));
    configs.back().name = config;
  }
  return {};
}

AdminResult DescribeTopic(TopicAdmin& admin, const std::string& name, const Status& refreshed,
                          std::vector<DescribedConfig>& configs) {
  if (AdminResult valid = ValidateTopicName(name); !valid.ok()) return valid;
  if (!refreshed.ok()) return AdminResult::OfStore(refreshed);
  const TopicPtr topic = admin.cache.Find(name);
  if (topic == nullptr) return AdminResult::UnknownTopic();
  for (const ConfigDefinition& definition : TopicConfigs::All()) {
    const std::vector<ConfigValue> values = admin.cache.configs().Resolve(definition, topic->stream.properties);
    configs.push_back(DescribeConfig(definition.name, definition.type, values));
    configs.back().documentation = definition.documentation;
  }
  return {};
}

Task<DescribeConfigsResponse> HandleDescribeConfigs(TopicAdmin& admin, RequestContext& context,
                                                    DescribeConfigsRequest request) {
  const Status refreshed = co_await admin.cache.Refresh(context.op());
  DescribeConfigsResponse response;
  std::set<std::pair<std::int8_t, std::string_view>> seen;
  for (const auto& resource : request.resources) {
    if (!seen.emplace(resource.resource_type, resource.resource_name).second) continue;
    if (seen.size() % kResourcesPerYield == 0) co_await Yield(admin.gateway.runtime);
    auto& out = response.results.emplace_back();
    const std::int8_t type = out.resource_type = resource.resource_type;
    const std::string& name = out.resource_name = resource.resource_name;
    AdminResult result = AuthorizeConfigs(context, AclOperation::kDescribeConfigs, type, name);
    if (response.results.size() > kMaxDescribedResources) {
      result = {ErrorCode::kInvalidRequest, "One request may describe at most 20000 resources."};
    }
    std::vector<DescribedConfig> configs;
    if (result.ok() && type == kTopicConfigs) result = DescribeTopic(admin, name, refreshed, configs);
    if (result.ok() && type == kBrokerConfigs) result = DescribeBroker(admin, name, configs);
    if (result.ok() && type == kGroupConfigs) result = DescribeGroup(admin, name, configs);
    result.CopyTo(out);
    std::set<std::string_view> keys;
    if (resource.configuration_keys)
      keys.insert(resource.configuration_keys->begin(), resource.configuration_keys->end());
    for (DescribedConfig& config : configs) {
      if (!keys.empty() && !keys.contains(config.name)) continue;
      if (!request.include_synonyms) config.synonyms = {};
      if (!request.include_documentation) config.documentation.reset();
      out.configs.push_back(std::move(config));
    }
  }
  co_return response;
}

AdminResult ApplyConfigChange(const TopicConfigs& configs, const ConfigChange& change, Properties& properties) {
  const ConfigDefinition* const definition = TopicConfigs::Find(change.name);
  if (change.config_operation == kDeleteConfig) {
    // Other properties of the stream are not Kafka's to delete.
    if (definition != nullptr) properties.erase(change.name);
    return {};
  }
  if (change.config_operation < kSetConfig || change.config_operation > kSubtractConfig) {
    return {ErrorCode::kInvalidRequest, "Unknown operation for config " + change.name};
  }
  if (!change.value) return {ErrorCode::kInvalidRequest, "Null value not supported for config " + change.name};
  std::string value = *change.value;
  if (change.config_operation != kSetConfig && definition != nullptr) {
    if (definition->type != ConfigType::kList) {
      return {ErrorCode::kInvalidConfig, "Cannot append to or subtract from " + change.name + ": it is not a list."};
    }
    std::vector<std::string> items = SplitList(configs.Resolve(*definition, properties).front().value);
    const std::vector<std::string> given = SplitList(value);
    if (change.config_operation == kAppendConfig) {
      std::set<std::string> present(items.begin(), items.end());
      for (const std::string& item : given) {
        if (present.insert(item).second) items.push_back(item);
      }
    } else {
      const std::set<std::string> removed(given.begin(), given.end());
      std::erase_if(items, [&removed](const std::string& item) { return removed.contains(item); });
    }
    value = JoinList(items);
  }
  const Result<std::string> normal = TopicConfigs::Normalize(change.name, value);
  if (!normal.ok()) return {ErrorCode::kInvalidConfig, std::string(normal.status().message())};
  properties[change.name] = *normal;
  return {};
}

struct AlterMode {
  bool replace = false;  ///< configs that the request does not name lose their overrides
  bool validate_only = false;
};

Task<AdminResult> AlterTopic(TopicAdmin& admin, OpContext op, const ResourceChange* resource, AlterMode mode) {
  while (true) {
    const TopicPtr topic = admin.cache.Find(resource->resource_name);
    if (topic == nullptr) co_return AdminResult::UnknownTopic();
    PropertyChange change;
    change.replace = true;
    change.revision = topic->stream.revision;
    change.set = topic->stream.properties;
    if (mode.replace) {
      for (const ConfigDefinition& definition : TopicConfigs::All()) change.set.erase(std::string(definition.name));
    }
    for (const ConfigChange& config : resource->configs) {
      AdminResult applied = ApplyConfigChange(admin.cache.configs(), config, change.set);
      if (!applied.ok()) co_return applied;
    }
    // Only a removed override falls back to the broker's retention. An unrelated change must not start deleting data.
    Properties defaults;
    admin.cache.configs().AddRetentionDefaults(defaults);
    for (const auto& property : defaults) {
      if (topic->stream.properties.contains(property.first)) change.set.insert(property);
    }
    if (mode.validate_only) co_return AdminResult();
    const Result<StreamProperties> set = co_await AwaitOrDetach(
        admin.gateway.runtime, op, admin.gateway.catalog.SetStreamProperties(topic->stream.id.name, change));
    const StatusCode code = set.status().code();
    if (code == StatusCode::kNotFound) co_return AdminResult::UnknownTopic();
    if (code != StatusCode::kPreconditionFailed) co_return AdminResult::OfStore(set.status());
    const Status rescanned = co_await admin.cache.Rescan(op);
    if (!rescanned.ok()) co_return AdminResult::OfStore(rescanned);
  }
}

AdminResult CheckResourceChange(const RequestContext& context, const ResourceChange& resource, int occurrences) {
  if (occurrences > 1) return {ErrorCode::kInvalidRequest, "Each resource must appear at most once."};
  std::set<std::string_view> names;
  for (const ConfigChange& config : resource.configs) {
    if (!names.insert(config.name).second) return {ErrorCode::kInvalidRequest, "Duplicate config key " + config.name};
  }
  AdminResult allowed =
      AuthorizeConfigs(context, AclOperation::kAlterConfigs, resource.resource_type, resource.resource_name);
  if (!allowed.ok() || resource.resource_type == kTopicConfigs || resource.configs.empty()) return allowed;
  return {ErrorCode::kInvalidRequest, "Only topic configs can be changed at run time; gateway settings are static."};
}

Task<std::vector<AdminResult>> AlterResources(TopicAdmin& admin, RequestContext& context,
                                              const std::vector<ResourceChange>* resources, AlterMode mode) {
  const OpContext op = admin.WithTimeout(context);
  const Status refreshed = co_await admin.cache.Refresh(op);
  std::map<std::pair<std::int8_t, std::string_view>, int> counts;
  for (const ResourceChange& resource : *resources) ++counts[{resource.resource_type, resource.resource_name}];
  std::vector<AdminResult> results;
  std::vector<Task<AdminResult>> changes;
  std::vector<std::size_t> positions;
  for (const ResourceChange& resource : *resources) {
    AdminResult& result = results.emplace_back(
        CheckResourceChange(context, resource, counts[{resource.resource_type, resource.resource_name}]));
    if (!result.ok() || resource.resource_type != kTopicConfigs) continue;
    result = AdminResult::OfStore(refreshed);
    if (result.ok() && admin.cache.Find(resource.resource_name) == nullptr) result = AdminResult::UnknownTopic();
    if (!result.ok()) continue;
    changes.push_back(AlterTopic(admin, op, &resource, mode));
    positions.push_back(results.size() - 1);
  }
  const std::vector<AdminResult> changed = co_await WhenAll(admin.gateway.runtime, std::move(changes));
  for (std::size_t i = 0; i < changed.size(); ++i) results[positions[i]] = changed[i];
  if (!changed.empty() && !mode.validate_only) (void)co_await admin.cache.Rescan(op);
  co_return results;
}

template <class Response>
Response AlterResponse(const std::vector<ResourceChange>& resources, const std::vector<AdminResult>& results) {
  Response response;
  for (std::size_t i = 0; i < resources.size(); ++i) {
    auto& out = response.responses.emplace_back();
    out.resource_type = resources[i].resource_type;
    out.resource_name = resources[i].resource_name;
    results[i].CopyTo(out);
  }
  return response;
}

Task<AlterConfigsResponse> HandleAlterConfigs(TopicAdmin& admin, RequestContext& context, AlterConfigsRequest request) {
  std::vector<ResourceChange> resources;
  for (auto& resource : request.resources) {
    ResourceChange& change = resources.emplace_back();
    change.resource_type = resource.resource_type;
    change.resource_name = std::move(resource.resource_name);
    for (auto& config : resource.configs) change.configs.push_back({std::move(config.name), kSetConfig, config.value});
  }
  const AlterMode mode = {true, request.validate_only};
  const std::vector<AdminResult> results = co_await AlterResources(admin, context, &resources, mode);
  co_return AlterResponse<AlterConfigsResponse>(resources, results);
}

Task<IncrementalAlterConfigsResponse> HandleIncrementalAlterConfigs(TopicAdmin& admin, RequestContext& context,
                                                                    IncrementalAlterConfigsRequest request) {
  const AlterMode mode = {false, request.validate_only};
  const std::vector<AdminResult> results = co_await AlterResources(admin, context, &request.resources, mode);
  co_return AlterResponse<IncrementalAlterConfigsResponse>(request.resources, results);
}

Task<ListConfigResourcesResponse> HandleListConfigResources(TopicAdmin& admin, RequestContext& context,
                                                            ListConfigResourcesRequest request) {
  ListConfigResourcesResponse response;
  const std::vector<std::int8_t>& types = request.resource_types;
  if (!std::ranges::all_of(types, IsKnownResourceType)) response.error_code = ErrorCode::kUnsupportedVersion;
  if (!context.AllowedOnCluster(AclOperation::kDescribeConfigs)) {
    response.error_code = ErrorCode::kClusterAuthorizationFailed;
  }
  // Version 0 lists only client metrics subscriptions.
  if (response.error_code != ErrorCode::kNone || context.version() == 0) co_return response;
  if (types.empty() || std::ranges::count(types, kTopicConfigs) > 0) {
    const Status refreshed = co_await admin.cache.Refresh(context.op());
    response.error_code = AdminResult::OfStore(refreshed).code;
    if (!refreshed.ok()) co_return response;
    for (const TopicPtr& topic : admin.cache.List()) response.config_resources.push_back({topic->name, kTopicConfigs});
  }
  if (types.empty() || std::ranges::count(types, kBrokerConfigs) > 0) {
    const std::shared_ptr<const ClusterView> view = admin.gateway.membership.view();
    for (const Node& node : view->nodes) response.config_resources.push_back({std::to_string(node.id), kBrokerConfigs});
  }
  co_return response;
}

}  // namespace

void AddConfigApis(Router& router, TopicAdmin& admin) {
  router.Add<DescribeConfigsRequest>(std::bind_front(HandleDescribeConfigs, std::ref(admin)));
  router.Add<AlterConfigsRequest>(std::bind_front(HandleAlterConfigs, std::ref(admin)));
  router.Add<IncrementalAlterConfigsRequest>(std::bind_front(HandleIncrementalAlterConfigs, std::ref(admin)));
  router.Add<ListConfigResourcesRequest>(std::bind_front(HandleListConfigResources, std::ref(admin)));
}

}  // namespace lakestream::server
