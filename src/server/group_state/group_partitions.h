#pragma once

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "server/group_state/group.h"
#include "server/group_state/lag_ages.h"
#include "server/group_state/stuck_partitions.h"

// A group's partitions, as the command and the console show them.

namespace lakestream::server::groups {

/// A partition that the group has committed or assigned.
struct GroupPartition {
  GroupLag lag() const { return LagOf(progress, range); }

  LogId log = {};
  std::int64_t topic_partitions = 0;  ///< 0 if the partition does not exist
  bool fillers = false;               ///< the topic's MayHaveFillers
  GroupProgress progress = {};
  std::optional<PartitionRange> range = std::nullopt;
  std::optional<std::int64_t> commit_ms = std::nullopt;
  std::optional<std::string> member_id = std::nullopt;  ///< in a share group, one of those that have it
};

/// By topic name and partition.
using GroupPartitions = std::map<std::pair<std::string, std::int32_t>, GroupPartition>;

struct AssignedMember {
  const std::string& id;
  const MemberClient& client;
  PartitionsByName assigned;
};
void ForEachMember(const Group& group, const std::function<void(const AssignedMember&)>& visit);

/// Notes which partitions are stuck, and has the next Measure of `ages` fill in their ages.
void WantWaits(const std::string& id, const StuckPartitions& stuck, LagAges& ages, GroupPartitions& partitions);
GroupLag TotalLag(const GroupPartitions& partitions);
/// The partitions of the group's topics that have no committed offset, and are therefore missing from the total lag.
std::int64_t CountUncommitted(const GroupPartitions& partitions);
/// The causes that the partitions show by themselves. Adds the logs that wait for a transaction to `blocked`.
LagCauses CausesOf(const GroupPartitions& partitions, std::vector<LogId>& blocked);

}  // namespace lakestream::server::groups
