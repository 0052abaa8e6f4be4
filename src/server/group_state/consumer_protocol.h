#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/group_state/step.h"

// The messages that classic consumers embed in JoinGroup metadata and SyncGroup assignments. Parsing ignores what
// later versions append, and returns nothing for malformed bytes.

namespace lakestream::server::groups {

inline constexpr std::string_view kConsumerProtocolType = "consumer";

using PartitionsByName = std::map<std::string, std::vector<std::int32_t>>;

struct Subscription {
  std::int16_t version = 0;
  std::vector<std::string> topics;  ///< sorted
  PartitionsByName owned;
  std::optional<std::string> rack;
};

struct ClassicAssignment {
  PartitionsByName partitions;
  bool has_user_data = false;
};

/// A consumer's protocols all carry the same subscription; this reads the first.
std::optional<Subscription> ParseSubscription(const std::vector<MemberProtocol>& protocols);
/// No bytes at all are an empty assignment.
std::optional<ClassicAssignment> ParseAssignment(const Buffer& bytes);
Buffer EncodeAssignment(const PartitionsByName& partitions, std::int16_t version);

}  // namespace lakestream::server::groups
