#pragma once

#include <cstdint>
#include <string>

#include "server/topics/topic_admin.h"

// What the APIs that describe and alter configs share.

namespace lakestream::server {

// Kafka's types of config resources.
inline constexpr std::int8_t kTopicConfigs = 2;
inline constexpr std::int8_t kBrokerConfigs = 4;
inline constexpr std::int8_t kLoggerConfigs = 8;
inline constexpr std::int8_t kClientMetricsConfigs = 16;
inline constexpr std::int8_t kGroupConfigs = 32;

AdminResult AuthorizeConfigs(const RequestContext& context, AclOperation operation, std::int8_t type,
                             const std::string& name);
/// As in Kafka, a request may name only the gateway that receives it, or "" for the defaults of all.
AdminResult CheckBrokerName(const TopicAdmin& admin, const std::string& name);

}  // namespace lakestream::server
