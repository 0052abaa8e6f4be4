#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"

namespace lakestream {

/// Parses NAME=VALUE arguments, for a raw stream or a topic. Retention settings and topic configs get the form that
/// Kafka stores, so "7d" is "604800000". Other values are unchanged. Errors: invalid_argument.
Result<std::map<std::string, std::string>> ParseProperties(const std::vector<std::string>& assignments,
                                                           bool topic = false);

/// The same for one config of a topic or a group.
Result<std::string> ParseConfig(std::string_view name, std::string_view value);

/// A stored duration or size in words, such as "1 day 12 hours". Empty for other configs and for negative values.
std::string ConfigInWords(std::string_view name, std::string_view value);

}  // namespace lakestream
