#pragma once

#include <cstddef>
#include <string_view>
#include <vector>

#include "server/group_state/step.h"

namespace lakestream::server::groups {

inline constexpr std::string_view kUniformAssignor = "uniform";
inline constexpr std::string_view kRangeAssignor = "range";

struct AssignorMember {
  std::vector<std::size_t> topics;  ///< sorted indexes of the subscribed topics
  PartitionList current;            ///< the previous target, which may include what no longer exists
};

// Both give every partition of a subscribed topic to exactly one subscriber. The result has one list per member.

/// Evens out the number of partitions, so that no member has two more than another that could take one of them, and
/// otherwise leaves partitions where they are.
std::vector<PartitionList> AssignUniform(const std::vector<TopicInfo>& topics,
                                         const std::vector<AssignorMember>& members);

/// Splits each topic into contiguous ranges in member order, so that topics with the same subscribers and partition
/// count are co-partitioned.
std::vector<PartitionList> AssignRange(const std::vector<TopicInfo>& topics,
                                       const std::vector<AssignorMember>& members);

}  // namespace lakestream::server::groups
