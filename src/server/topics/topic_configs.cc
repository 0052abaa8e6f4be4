#include "server/topics/topic_configs.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <charconv>
#include <limits>
#include <optional>

#include "server/core/settings.h"

namespace lakestream::server {
namespace {

using Use = ConfigDefinition::Use;
using enum ConfigType;

constexpr std::string_view kLongMax = "9223372036854775807";
constexpr std::int64_t kAnyValue = std::numeric_limits<std::int64_t>::min();

constexpr auto kDefinitions = std::to_array<ConfigDefinition>({
    {"cleanup.policy", "log.cleanup.policy", kList, "delete", 0, "compact,delete", Use::kRetention,
     "delete applies the retention limits. compact requires keys, but keeps every record."},
    {"compression.gzip.level", "compression.gzip.level", kInt, "-1", -1},
    {"compression.lz4.level", "compression.lz4.level", kInt, "9", 1},
    {"compression.type", "compression.type", kString, "producer", 0, "uncompressed,zstd,lz4,snappy,gzip,producer"},
    {"compression.zstd.level", "compression.zstd.level", kInt, "3", -131072},
    {"delete.retention.ms", "log.cleaner.delete.retention.ms", kLong, "86400000"},
    {"file.delete.delay.ms", "log.segment.delete.delay.ms", kLong, "60000"},
    {"flush.messages", "log.flush.interval.messages", kLong, kLongMax, 1},
    {"flush.ms", "", kLong, kLongMax},
    {"follower.replication.throttled.replicas", "", kList, ""},
    {"index.interval.bytes", "log.index.interval.bytes", kInt, "4096"},
    {"lakestream.retention.records", "", kLong, "-1", -1, "", Use::kRetention,
     "The number of records to retain per partition; -1 for no limit."},
    {"leader.replication.throttled.replicas", "", kList, ""},
    {"local.retention.bytes", "log.local.retention.bytes", kLong, "-2", -2},
    {"local.retention.ms", "log.local.retention.ms", kLong, "-2", -2},
    {"max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms", kLong, kLongMax, 1},
    {"max.message.bytes", "message.max.bytes", kInt, "1048588", 0, "", Use::kGateway,
     "The largest record batch that a producer may send."},
    {"message.timestamp.after.max.ms", "log.message.timestamp.after.max.ms", kLong, "3600000", 0, "", Use::kGateway,
     "How far a record's timestamp may be ahead of the gateway's clock."},
    {"message.timestamp.before.max.ms", "log.message.timestamp.before.max.ms", kLong, kLongMax, 0, "", Use::kGateway,
     "How far a record's timestamp may be behind the gateway's clock."},
    {"message.timestamp.type", "log.message.timestamp.type", kString, "CreateTime", 0, "CreateTime,LogAppendTime",
     Use::kGateway, "Whether records keep the producer's timestamp or get the gateway's."},
    {"min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio", kDouble, "0.5"},
    {"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", kLong, "0"},
    {"min.insync.replicas", "min.insync.replicas", kInt, "1", 1},
    {"preallocate", "log.preallocate", kBool, "false"},
    {"remote.log.copy.disable", "", kBool, "false"},
    {"remote.log.delete.on.disable", "", kBool, "false"},
    {"remote.storage.enable", "", kBool, "false"},
    {"retention.bytes", "log.retention.bytes", kLong, "-1", kAnyValue, "", Use::kRetention,
     "The number of bytes to retain per partition; -1 for no limit."},
    {"retention.ms", "log.retention.ms", kLong, "-1", -1, "", Use::kRetention,
     "How long records are retained after they were appended; -1 for no limit."},
    {"segment.bytes", "log.segment.bytes", kInt, "1073741824", 14},
    {"segment.index.bytes", "log.index.size.max.bytes", kInt, "10485760", 4},
    {"segment.jitter.ms", "", kLong, "0"},
    {"segment.ms", "", kLong, "604800000", 1},
    {"unclean.leader.election.enable", "unclean.leader.election.enable", kBool, "false"},
});
static_assert(std::ranges::is_sorted(kDefinitions, {}, &ConfigDefinition::name));

/// The settings of Kafka's log cleaner that are not the default of a topic config. There is no compaction by key.
constexpr auto kCleanerDefinitions = std::to_array<ConfigDefinition>({
    {"", "log.cleaner.backoff.ms", kLong, "15000"},
    {"", "log.cleaner.dedupe.buffer.size", kLong, "134217728"},
    {"", "log.cleaner.io.buffer.load.factor", kDouble, "0.9"},
    {"", "log.cleaner.io.buffer.size", kInt, "524288"},
    {"", "log.cleaner.threads", kInt, "1"},
});
constexpr std::array<std::span<const ConfigDefinition>, 2> kAllDefinitions = {kDefinitions, kCleanerDefinitions};

constexpr std::size_t kMaxConfigValueBytes = 32'767;

std::string_view Trimmed(std::string_view text) {
  const std::size_t first = text.find_first_not_of(" \t\r\n");
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(" \t\r\n") - first + 1);
}

template <class T>
std::optional<T> ParseNumber(std::string_view text) {
  if (text.starts_with('+')) text.remove_prefix(1);
  T value = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return value;
}

/// Errors: invalid_argument, with a message that starts with "must".
Result<std::string> NormalizeValue(const ConfigDefinition& definition, std::string_view text) {
  if (text.size() > kMaxConfigValueBytes) return InvalidArgument("must have at most 32767 bytes");
  text = Trimmed(text);
  if (definition.type == kInt || definition.type == kLong) {
    const std::optional<std::int64_t> value = ParseNumber<std::int64_t>(text);
    if (!value) return InvalidArgument("must be an integer");
    if (*value < definition.min) return InvalidArgument("must be at least " + std::to_string(definition.min));
    if (definition.type == kInt && *value > INT32_MAX) return InvalidArgument("must be at most 2147483647");
    // Kafka takes any negative limit as "none"; maintenance takes only -1.
    return std::to_string(definition.use == Use::kRetention ? std::max<std::int64_t>(*value, -1) : *value);
  }
  std::string value(text);
  if (definition.type == kDouble) {
    const std::optional<double> ratio = ParseNumber<double>(text);
    if (ratio && *ratio >= 0 && *ratio <= 1) return value;
    return InvalidArgument("must be a number from 0 to 1");
  }
  if (definition.type == kBool) {
    for (char& c : value) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    if (value == "true" || value == "false") return value;
    return InvalidArgument("must be true or false");
  }
  const std::vector<std::string> items = definition.type == kList ? SplitList(text) : std::vector(1, value);
  if (definition.choices.empty()) return JoinList(items);
  const std::vector<std::string> choices = SplitList(definition.choices);
  const auto allowed = [&](const std::string& item) { return std::ranges::count(choices, item) > 0; };
  if (!items.empty() && std::ranges::all_of(items, allowed)) return JoinList(items);
  const std::string how_many = definition.type == kList ? "one or more" : "one";
  return InvalidArgument("must be " + how_many + " of " + std::string(definition.choices));
}

}  // namespace

std::int64_t TopicWeight(std::int32_t partitions, const Properties& properties) {
  constexpr std::int64_t kConfigOverheadBytes = 128;
  constexpr std::int64_t kConfigBytesPerPartition = 2048;
  std::int64_t bytes = 0;
  for (const auto& [name, value] : properties) {
    if (TopicConfigs::Find(name) != nullptr) bytes += kConfigOverheadBytes + std::ssize(value);
  }
  return partitions + bytes / kConfigBytesPerPartition;
}

std::int64_t TopicWeight(const TopicPtr& topic) {
  return topic == nullptr ? 0 : TopicWeight(topic->partitions(), topic->stream.properties);
}

std::vector<std::string> SplitList(std::string_view text) {
  std::vector<std::string> items;
  while (!Trimmed(text).empty()) {
    const std::size_t comma = std::min(text.find(','), text.size());
    items.emplace_back(Trimmed(text.substr(0, comma)));
    text.remove_prefix(std::min(comma + 1, text.size()));
  }
  return items;
}

std::string JoinList(const std::vector<std::string>& items) {
  std::string text;
  for (const std::string& item : items) text.append(&item == items.data() ? "" : ",").append(item);
  return text;
}

TopicConfigs::TopicConfigs(Settings& settings) {
  constexpr std::int64_t kHourMs = 3'600'000;
  const std::int64_t hours = settings.Int("log.retention.hours", -1, -1, INT32_MAX);
  if (hours >= 0) broker_values_["log.retention.ms"] = std::to_string(hours * kHourMs);
  for (const std::span<const ConfigDefinition> definitions : kAllDefinitions) {
    for (const ConfigDefinition& definition : definitions) {
      if (definition.broker_name.empty()) continue;
      const std::string name(definition.broker_name);
      const Result<std::string> value =
          NormalizeValue(definition, settings.Text(name, std::string(definition.default_value)));
      if (!value.ok()) {
        settings.Reject(name, std::string(value.status().message()));
      } else if (settings.entries().at(name).given) {
        broker_values_[name] = *value;
      }
    }
  }
}

TopicConfigs TopicConfigs::WithDynamic(Properties own, Properties cluster) const {
  TopicConfigs configs = *this;
  configs.dynamic_own_ = std::move(own);
  configs.dynamic_cluster_ = std::move(cluster);
  return configs;
}

std::span<const ConfigDefinition> TopicConfigs::All() { return kDefinitions; }

const ConfigDefinition* TopicConfigs::Find(std::string_view name) {
  const auto* const found = std::ranges::lower_bound(kDefinitions, name, {}, &ConfigDefinition::name);
  return found != kDefinitions.end() && found->name == name ? found : nullptr;
}

const ConfigDefinition* TopicConfigs::FindDynamic(std::string_view broker_name) {
  for (const std::span<const ConfigDefinition> definitions : kAllDefinitions) {
    const auto found = std::ranges::find(definitions, broker_name, &ConfigDefinition::broker_name);
    if (found != definitions.end() && !broker_name.empty()) return &*found;
  }
  return nullptr;
}

Result<std::string> TopicConfigs::Normalize(std::string_view name, std::string_view value) {
  const ConfigDefinition* const definition = Find(name);
  if (definition == nullptr) return InvalidArgument("Unknown topic config name: " + std::string(name));
  return Normalize(*definition, name, value);
}

Result<std::string> TopicConfigs::Normalize(const ConfigDefinition& definition, std::string_view name,
                                            std::string_view value) {
  Result<std::string> normal = NormalizeValue(definition, value);
  if (normal.ok()) return normal;
  return InvalidArgument("Invalid value " + std::string(value) + " for configuration " + std::string(name) + ": it " +
                         std::string(normal.status().message()));
}

std::vector<ConfigValue> TopicConfigs::Resolve(const ConfigDefinition& definition, const Properties& properties) const {
  std::vector<ConfigValue> values;
  if (const auto own = properties.find(std::string(definition.name)); own != properties.end()) {
    Result<std::string> value = NormalizeValue(definition, own->second);
    if (value.ok()) values.push_back({definition.name, *std::move(value), ConfigSource::kTopic});
  }
  const std::vector<ConfigValue> broker = ResolveBroker(definition);
  // The broker's retention is copied into new topics, not inherited.
  values.insert(values.end(), definition.use == Use::kRetention ? broker.end() - 1 : broker.begin(), broker.end());
  return values;
}

std::vector<ConfigValue> TopicConfigs::ResolveBroker(const ConfigDefinition& definition) const {
  std::vector<ConfigValue> values;
  const auto add = [&](const Properties& configs, ConfigSource source) {
    const auto found = configs.find(std::string(definition.broker_name));
    if (found == configs.end()) return;
    Result<std::string> value = NormalizeValue(definition, found->second);
    if (value.ok()) values.push_back({definition.broker_name, *std::move(value), source});
  };
  add(dynamic_own_, ConfigSource::kDynamicBroker);
  add(dynamic_cluster_, ConfigSource::kDynamicDefault);
  add(broker_values_, ConfigSource::kStaticBroker);
  values.push_back({definition.broker_name, std::string(definition.default_value), ConfigSource::kDefault});
  return values;
}

TopicConfig TopicConfigs::Parse(const Properties& properties) const {
  const auto text = [&](std::string_view name) { return Resolve(*Find(name), properties).front().value; };
  const auto number = [&](std::string_view name) { return ParseNumber<std::int64_t>(text(name)).value_or(0); };
  TopicConfig config;
  config.max_message_bytes = static_cast<std::int32_t>(number("max.message.bytes"));
  config.log_append_time = text("message.timestamp.type") == "LogAppendTime";
  config.timestamp_before_max_ms = number("message.timestamp.before.max.ms");
  config.timestamp_after_max_ms = number("message.timestamp.after.max.ms");
  const std::vector<std::string> policies = SplitList(text("cleanup.policy"));
  config.compact = std::ranges::count(policies, "compact") > 0;
  config.deletes = std::ranges::count(policies, "delete") > 0;
  return config;
}

void TopicConfigs::AddRetentionDefaults(Properties& properties) const {
  for (const ConfigDefinition& definition : kDefinitions) {
    if (definition.use != Use::kRetention) continue;
    const std::string value = ResolveBroker(definition).front().value;
    if (value != definition.default_value) properties.emplace(definition.name, value);
  }
}

}  // namespace lakestream::server
