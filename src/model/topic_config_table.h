#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "lakestream/status.h"
#include "model/config_value.h"

// Kafka's topic configs. A topic's own values are properties of its stream.

namespace lakestream::model {

struct TopicConfigDefinition {
  enum class Use : std::uint8_t {
    kIgnored,    ///< stored and reported only
    kGateway,    ///< applied by the gateway
    kRetention,  ///< applied by maintenance, to raw streams too
    kCleaning,   ///< applied by compaction by key, which sees only the topic's own values
  };

  std::string_view name;
  std::string_view broker_name;  ///< the gateway setting that holds its default; empty if there is none
  std::string_view default_value;
  ConfigSyntax syntax;
  Use use = Use::kIgnored;
  std::string_view description = {};  ///< empty if it is ignored
};

/// Ordered by name.
std::span<const TopicConfigDefinition> AllTopicConfigs();
/// Null for an unknown name.
const TopicConfigDefinition* FindTopicConfig(std::string_view name);

/// Returns the value in the form that is stored. Errors: invalid_argument, with a message that starts with "must".
Result<std::string> NormalizeTopicConfig(const TopicConfigDefinition& definition, std::string_view value);

/// Refuses a value that maintenance or, for a topic, the gateway would ignore. Errors: invalid_argument.
Status CheckStreamProperty(const std::string& name, const std::string& value, bool topic);

}  // namespace lakestream::model
