#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kafka/protocol/uuid.h"
#include "lakestream/stream.h"
#include "lakestream/types.h"
#include "server/cluster/placement.h"

namespace lakestream::server {

/// The one internal topic: a copy of the commits of consumer groups.
inline constexpr std::string_view kOffsetsTopic = "__consumer_offsets";

/// The topic configs that the gateway acts on, with the broker's defaults applied.
struct TopicConfig {
  std::int32_t max_message_bytes = 1'048'588;
  bool log_append_time = false;  ///< message.timestamp.type
  std::int64_t timestamp_before_max_ms = std::numeric_limits<std::int64_t>::max();
  std::int64_t timestamp_after_max_ms = 3'600'000;
  bool compact = false;  ///< cleanup.policy includes "compact", so records need keys
  bool deletes = true;   ///< cleanup.policy includes "delete"

  friend bool operator==(const TopicConfig&, const TopicConfig&) = default;
};

/// A log's batches have this leader epoch from `offset` on.
struct EpochStart {
  std::int32_t epoch = 0;
  Offset offset = Offset(0);
};

/// One incarnation of a topic at one revision. Immutable: a change makes a new object.
struct Topic {
  std::string name;
  kafka::protocol::Uuid id;
  std::string id_text;    ///< the ID as Kafka prints it: 22 characters of base64url
  StreamMetadata stream;  ///< can be passed to StreamCatalog::OpenLog
  TopicConfig config;
  std::shared_ptr<const Placement> placement = std::make_shared<const Placement>();
  /// Those above 0, in rising order. Read them through PartitionEpochs.
  std::map<LogId, std::vector<EpochStart>> epochs = {};
  std::int32_t latest_epoch = 0;  ///< the highest of them
  /// If there are any, the time of the last restore or of the deletion of a topic with this name, whichever is later.
  std::int64_t reassigned_ms = 0;

  /// Clients cannot produce to an internal topic.
  bool internal() const { return name == kOffsetsTopic; }
  std::int32_t partitions() const { return static_cast<std::int32_t>(stream.logs.size()); }
  /// Nothing if the topic has no such partition.
  std::optional<LogId> LogOf(std::int32_t partition) const {
    if (partition < 0 || partition >= partitions()) return std::nullopt;
    return stream.logs[static_cast<std::size_t>(partition)];
  }
};

using TopicPtr = std::shared_ptr<const Topic>;

}  // namespace lakestream::server
