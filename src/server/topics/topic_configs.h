#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"
#include "server/topics/topic.h"

namespace lakestream::server {

class Settings;

using Properties = std::map<std::string, std::string>;

/// Kafka's config types, with their wire values.
enum class ConfigType : std::int8_t { kBool = 1, kString = 2, kInt = 3, kLong = 5, kDouble = 6, kList = 7 };
/// Kafka's config sources, with their wire values.
enum class ConfigSource : std::int8_t {
  kTopic = 1,
  kDynamicBroker = 2,
  kDynamicDefault = 3,
  kStaticBroker = 4,
  kDefault = 5,
};

struct ConfigDefinition {
  enum class Use : std::uint8_t {
    kIgnored,    ///< stored and reported only
    kGateway,    ///< applied by the gateway
    kRetention,  ///< applied by maintenance, which sees only the stream's properties
  };

  std::string_view name;
  std::string_view broker_name;  ///< the broker setting that holds its default; empty if there is none
  ConfigType type;
  std::string_view default_value;
  std::int64_t min = 0;           ///< of an integer
  std::string_view choices = {};  ///< comma-separated; empty if any value is allowed
  Use use = Use::kIgnored;
  std::string_view documentation = "Accepted for compatibility with Apache Kafka; it has no effect.";
};

struct ConfigValue {
  std::string_view name;
  std::string value;
  ConfigSource source;
};

/// Kafka's topic configs, and the broker configs that hold their defaults. A topic's overrides are the properties of
/// its stream. Immutable after construction.
class TopicConfigs {
 public:
  explicit TopicConfigs(Settings& settings);
  /// A copy with the broker configs that were set at run time, for this gateway and for all. Invalid ones are ignored.
  TopicConfigs WithDynamic(Properties own, Properties cluster) const;

  /// Ordered by name.
  static std::span<const ConfigDefinition> All();
  /// Null for an unknown name.
  static const ConfigDefinition* Find(std::string_view name);
  /// Finds a broker config that can be changed at run time. Null for any other name.
  static const ConfigDefinition* FindDynamic(std::string_view broker_name);
  /// Validates a value and returns it in the form that is stored. Errors: invalid_argument, worded for clients.
  static Result<std::string> Normalize(std::string_view name, std::string_view value);
  static Result<std::string> Normalize(const ConfigDefinition& definition, std::string_view name,
                                       std::string_view value);

  /// The value in effect, followed by those that it overrides. An invalid property is ignored.
  std::vector<ConfigValue> Resolve(const ConfigDefinition& definition, const Properties& properties) const;
  /// The same for the broker config.
  std::vector<ConfigValue> ResolveBroker(const ConfigDefinition& definition) const;
  TopicConfig Parse(const Properties& properties) const;
  /// Adds the broker's retention settings where `properties` has no override, because maintenance may run in a process
  /// that does not know them.
  void AddRetentionDefaults(Properties& properties) const;

 private:
  // By broker config name; only those that were set.
  Properties broker_values_;
  Properties dynamic_own_;
  Properties dynamic_cluster_;
};

/// What a topic counts toward max.partitions: its partitions, and one more for each 2 KiB that its configs take.
std::int64_t TopicWeight(std::int32_t partitions, const Properties& properties);
/// 0 for null.
std::int64_t TopicWeight(const TopicPtr& topic);

/// Splits at commas and trims each item.
std::vector<std::string> SplitList(std::string_view text);
std::string JoinList(const std::vector<std::string>& items);

}  // namespace lakestream::server
