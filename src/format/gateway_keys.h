#pragma once

#include <string>
#include <string_view>

#include "format/log_records.h"
#include "lakestream/types.h"

// Keys that the engine shares with the Kafka gateway (docs/format/gateway-topics.md).

namespace lakestream {

/// Rewritten after every change to a stream, so that gateways need to watch only one key. It lives in the partition
/// that it names. Only its version has a meaning.
inline constexpr std::string_view kCatalogChangeKey = "/lakestream/gateway/catalog-change";

/// All gateway records of a log. They live in P(L) and are deleted with the log.
inline KeyBounds GatewayLogKeys(LogId log) {
  const std::string directory = "/lakestream/gateway/logs/" + log.ToString() + "/";
  return KeyBounds{directory + "a", directory + "{"};
}

/// Requires: `name` starts with a lower-case letter and contains no "/".
inline std::string GatewayLogKey(LogId log, std::string_view name) {
  return ("/lakestream/gateway/logs/" + log.ToString() + "/").append(name);
}

/// Kafka's log start offset, where it is above the trim marker. Encoded like the trim marker.
inline std::string LogStartKey(LogId log) { return GatewayLogKey(log, "start"); }

}  // namespace lakestream
