// DescribeConfigs and ListConfigResources.

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "kafka/protocol/messages/describe_configs.h"
#include "kafka/protocol/messages/list_config_resources.h"
#include "server/cluster/membership.h"
#include "server/core/router.h"
#include "server/core/settings.h"
#include "server/topics/config_resources.h"

namespace lakestream::server {
namespace {

using namespace kafka::protocol;
using DescribedConfig = DescribeConfigsResponse::DescribeConfigsResourceResult;

/// A described resource takes a few kilobytes, however small it is in the request.
constexpr std::size_t kMaxDescribedResources = 20'000;
/// With its strings and its encoding.
constexpr std::size_t kDescribedConfigBytes = 320;
constexpr std::size_t kResourcesPerYield = 256;

bool IsKnownResourceType(std::int8_t type) {
  return type == kTopicConfigs || type == kBrokerConfigs || type == kLoggerConfigs || type == kClientMetricsConfigs ||
         type == kGroupConfigs;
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
  std::vector<ConfigValue> values;
  if (entry.given) values.push_back({name, entry.value, ConfigSource::kStaticBroker});
  values.push_back({name, entry.default_value, ConfigSource::kDefault});
  DescribedConfig config = DescribeConfig(name, type, values);
  config.read_only = true;
  for (const std::string_view word : {"password", "secret", "jaas", "keystore.key", "token"}) {
    config.is_sensitive |= name.find(word) != std::string::npos;
  }
  if (config.is_sensitive) {
    config.value.reset();
    config.synonyms.clear();
  }
  return config;
}

DescribedConfig DescribeDynamic(const ConfigDefinition& definition, const std::vector<ConfigValue>& values) {
  DescribedConfig config = DescribeConfig(definition.broker_name, definition.type, values);
  config.documentation = definition.documentation;
  return config;
}

AdminResult DescribeBroker(TopicAdmin& admin, const std::string& name, const Status& refreshed,
                           std::vector<DescribedConfig>& configs) {
  if (AdminResult valid = CheckBrokerName(admin, name); !valid.ok()) return valid;
  const std::shared_ptr<const TopicConfigs> current = admin.cache.configs();
  if (name.empty()) {
    for (const auto& [setting, entry] : admin.gateway.settings.entries()) {
      const ConfigDefinition* const definition = TopicConfigs::FindDynamic(setting);
      if (definition == nullptr) continue;
      for (const ConfigValue& value : current->ResolveBroker(*definition)) {
        if (value.source == ConfigSource::kDynamicDefault) configs.push_back(DescribeDynamic(*definition, {value}));
      }
    }
    return AdminResult::OfStore(refreshed);
  }
  // These are the values in effect on this gateway, so they are right even if the store cannot be read.
  const std::shared_ptr<const ClusterView> view = admin.gateway.membership.view();
  std::map<std::string, Settings::Entry> entries = admin.gateway.settings.entries();
  entries["broker.id"] = entries["node.id"] = Settings::Entry{Settings::Type::kInt, name, "-1", true};
  const auto list = [](const std::vector<Endpoint>& endpoints) {
    std::vector<std::string> items(endpoints.size());
    std::ranges::transform(endpoints, items.begin(), &Endpoint::ToString);
    return Settings::Entry{Settings::Type::kText, JoinList(items), "", true};
  };
  entries["listeners"] = list(admin.gateway.listeners);
  if (const Node* const node = view->Find(view->self_id)) entries["advertised.listeners"] = list(node->endpoints);
  for (const auto& [setting, entry] : entries) {
    const ConfigDefinition* const dynamic = TopicConfigs::FindDynamic(setting);
    configs.push_back(dynamic != nullptr ? DescribeDynamic(*dynamic, current->ResolveBroker(*dynamic))
                                         : DescribeSetting(setting, entry));
  }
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
  TopicPtr topic;
  if (AdminResult found = admin.Resolve(refreshed, name, topic); !found.ok()) return found;
  const std::shared_ptr<const TopicConfigs> current = admin.cache.configs();
  for (const ConfigDefinition& definition : TopicConfigs::All()) {
    const std::vector<ConfigValue> values = current->Resolve(definition, topic->stream.properties);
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
    if (result.ok() && type == kBrokerConfigs) result = DescribeBroker(admin, name, refreshed, configs);
    if (result.ok() && type == kGroupConfigs) result = DescribeGroup(admin, name, configs);
    std::size_t bytes = configs.size() * kDescribedConfigBytes;
    for (const DescribedConfig& config : configs) {
      // A long value is also among the synonyms, and both are encoded.
      if (config.value && config.value->size() > kDescribedConfigBytes / 4) bytes += 4 * config.value->size();
    }
    if (!context.TryCharge(bytes)) {
      result = AdminResult::ShortOfMemory();
      configs.clear();
    }
    result.CopyTo(out);
    std::set<std::string_view> keys;
    if (resource.configuration_keys)
      keys.insert(resource.configuration_keys->begin(), resource.configuration_keys->end());
    if (keys.empty()) out.configs.reserve(configs.size());
    for (DescribedConfig& config : configs) {
      if (!keys.empty() && !keys.contains(config.name)) continue;
      if (!request.include_synonyms) config.synonyms = {};
      if (!request.include_documentation) config.documentation.reset();
      out.configs.push_back(std::move(config));
    }
  }
  co_return response;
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
    for (const UnreadableTopic& topic : admin.cache.ListUnreadable()) {
      response.config_resources.push_back({topic.name, kTopicConfigs});
    }
  }
  if (types.empty() || std::ranges::count(types, kBrokerConfigs) > 0) {
    const std::shared_ptr<const ClusterView> view = admin.gateway.membership.view();
    for (const Node& node : view->nodes) response.config_resources.push_back({std::to_string(node.id), kBrokerConfigs});
  }
  co_return response;
}

}  // namespace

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

AdminResult CheckBrokerName(const TopicAdmin& admin, const std::string& name) {
  const std::string self = std::to_string(admin.gateway.membership.view()->self_id);
  if (name.empty() || name == self) return {};
  return {ErrorCode::kInvalidRequest, "Unexpected broker id, expected " + self + " or empty string."};
}

void AddConfigApis(Router& router, TopicAdmin& admin) {
  router.Add<DescribeConfigsRequest>(std::bind_front(HandleDescribeConfigs, std::ref(admin)));
  router.Add<ListConfigResourcesRequest>(std::bind_front(HandleListConfigResources, std::ref(admin)));
}

}  // namespace lakestream::server
