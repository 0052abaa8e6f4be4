#include "topic/config/property_text.h"

#include <initializer_list>
#include <optional>
#include <utility>

#include "base/byte_size.h"
#include "base/time.h"
#include "base/try.h"
#include "base/words.h"
#include "model/default_retention.h"
#include "model/topic_config_table.h"

namespace lakestream {
namespace {

using model::kCleanupPolicyProperty;
using model::kRetentionBytesProperty;
using model::kRetentionRecordsProperty;
using Use = model::TopicConfigDefinition::Use;

/// Keeps the order, so that a value that is already valid stays as it is.
Result<std::string> CanonicalPolicy(std::string_view value) {
  // kafka-configs.sh puts lists in brackets.
  if (value.starts_with('[') && value.ends_with(']')) value = value.substr(1, value.size() - 2);
  std::string canonical;
  while (true) {
    const std::size_t comma = value.find(',');
    const std::string policy = Lowercase(Trimmed(value.substr(0, comma)));
    if (policy != "delete" && policy != "compact") return InvalidArgument("expected delete, compact or both");
    canonical += policy;
    if (comma == std::string_view::npos) return canonical;
    canonical += ',';
    value.remove_prefix(comma + 1);
  }
}

Result<std::int64_t> RetentionLimit(std::string_view name, std::string_view value) {
  const std::string word = Lowercase(value);
  if (word == "unlimited" || word == "infinite" || word == "forever") return std::int64_t{-1};
  const std::optional<std::int64_t> number = ParseWholeNumber(value);
  if (number && *number >= -1) return *number;
  if (value.find_first_not_of("-0123456789") == std::string_view::npos || name == kRetentionRecordsProperty) {
    return InvalidArgument("expected a whole number below 2^63, or -1 for unlimited");
  }
  if (name == kRetentionBytesProperty) return ParseByteSize(value);
  LS_ASSIGN(const Duration duration, ParseDuration(value));
  // Rounding up never deletes earlier than requested.
  return static_cast<std::int64_t>(std::chrono::ceil<std::chrono::milliseconds>(duration).count());
}

Result<std::string> CanonicalValue(std::string_view name, std::string_view value) {
  if (value.find('=') != std::string_view::npos) return InvalidArgument("separate properties with spaces");
  if (name == kCleanupPolicyProperty) return CanonicalPolicy(value);
  LS_ASSIGN(const std::int64_t limit, RetentionLimit(name, value));
  return std::to_string(limit);
}

/// Sizes and durations may have units, and words any letter case.
Result<std::string> CanonicalTopicConfig(const model::TopicConfigDefinition& definition, std::string_view value) {
  model::ConfigSyntax syntax = definition.syntax;
  syntax.any_case = true;
  std::optional<std::int64_t> number = syntax.integer() ? ParseWholeNumber(value) : std::nullopt;
  if (!number && definition.name.ends_with(".bytes")) {
    LS_ASSIGN(number, ParseByteSize(value));
  } else if (!number && definition.name.ends_with(".ms")) {
    LS_ASSIGN(const Duration duration, ParseDuration(value));
    number = std::chrono::ceil<std::chrono::milliseconds>(duration).count();
  }
  return model::NormalizeConfig(syntax, number ? std::to_string(*number) : std::string(value));
}

/// Exact, with the largest unit first. A unit in lower case has a plural.
std::string InUnits(std::int64_t amount, std::initializer_list<std::pair<std::int64_t, std::string_view>> units) {
  std::string text;
  for (const auto& [size, unit] : units) {
    const std::int64_t count = amount / size;
    amount %= size;
    if (count == 0 && (size > 1 || !text.empty())) continue;
    text.append(text.empty() ? "" : " ").append(std::to_string(count)).append(" ").append(unit);
    if (count != 1 && !unit.ends_with('B')) text += 's';
  }
  return text;
}

}  // namespace

Result<std::string> ParseConfig(std::string_view name, std::string_view value) {
  if (const model::TopicConfigDefinition* const config = model::FindTopicConfig(name)) {
    return config->use == Use::kRetention ? CanonicalValue(name, Trimmed(value))
                                          : CanonicalTopicConfig(*config, Trimmed(value));
  }
  if (!name.ends_with(".ms")) return std::string(value);
  return CanonicalTopicConfig({name, "", "", {model::ConfigType::kLong, INT64_MIN}}, Trimmed(value));
}

std::string ConfigInWords(std::string_view name, std::string_view value) {
  const std::int64_t number = ParseWholeNumber(value).value_or(-1);
  if (number < 0 || number == INT64_MAX) return "";
  if (name.ends_with(".ms")) {
    return InUnits(
        number, {{86'400'000, "day"}, {3'600'000, "hour"}, {60'000, "minute"}, {1000, "second"}, {1, "millisecond"}});
  }
  if (!name.ends_with(".bytes")) return "";
  if (number % 1000 == 0 && number % (1 << 20) != 0)
    return InUnits(number, {{1'000'000'000, "GB"}, {1'000'000, "MB"}, {1000, "kB"}, {1, "byte"}});
  return InUnits(number, {{1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}, {1, "byte"}});
}

Result<std::map<std::string, std::string>> ParseProperties(const std::vector<std::string>& assignments, bool topic) {
  std::map<std::string, std::string> properties;
  for (const std::string& assignment : assignments) {
    const std::size_t equals = assignment.find('=');
    if (equals == std::string::npos || equals == 0) {
      return InvalidArgument("a property must be written as NAME=VALUE").With("given", assignment);
    }
    const std::string name = assignment.substr(0, equals);
    const std::string value = assignment.substr(equals + 1);
    const model::TopicConfigDefinition* const config = model::FindTopicConfig(name);
    if (config == nullptr || (!topic && config->use != Use::kRetention)) {
      properties[name] = value;
      continue;
    }
    const Result<std::string> canonical = ParseConfig(name, value);
    if (!canonical.ok()) {
      return InvalidArgument("invalid property value: " + CauseOf(canonical.status()))
          .With("property", name)
          .With("value", value);
    }
    properties[name] = *canonical;
  }
  return properties;
}

}  // namespace lakestream
