#include "server/group_state/group_partitions.h"

#include "server/group_state/group_store.h"

namespace lakestream::server::groups {

void ForEachMember(const Group& group, const std::function<void(const AssignedMember&)>& visit) {
  if (const ShareGroup* const share = group.share()) {
    for (const auto& [id, member] : share->state().members) visit({id, member.client, share->AssignedByName(member)});
  } else if (const ConsumerGroup* const modern = group.consumer()) {
    for (const auto& [id, member] : modern->state().members) visit({id, member.client, modern->AssignedByName(member)});
  } else {
    const bool assigned = group.ProtocolType() == kConsumerProtocolType && group.StateName() == "Stable";
    for (const auto& [id, member] : group.classic()->state().members) {
      const auto assignment = assigned ? ParseAssignment(member.assignment) : std::nullopt;
      visit({id, member.client, assignment ? assignment->partitions : PartitionsByName()});
    }
  }
}

void WantWaits(const std::string& id, const StuckPartitions& stuck, LagAges& ages, GroupPartitions& partitions) {
  const std::string digest = GroupKey::Of(id).digest;
  for (auto& [key, partition] : partitions) {
    GroupProgress& progress = partition.progress;
    // A report is some seconds old, so it counts only while the group is still at its offset.
    const auto found = stuck.find({digest, partition.log});
    if (found != stuck.end() && (progress.record ? progress.record->start : -1) == found->second.offset) {
      progress.stall = found->second.certain ? Stall::kStuck : Stall::kPossible;
    }
    ages.Want(digest, partition.log, partition.fillers, progress, partition.range, &progress.age);
  }
}

GroupLag TotalLag(const GroupPartitions& partitions) {
  GroupLag total;
  for (const auto& [key, partition] : partitions) total += partition.lag();
  return total;
}

std::int64_t CountUncommitted(const GroupPartitions& partitions) {
  std::int64_t count = 0;
  const std::string* topic = nullptr;
  for (const auto& [key, partition] : partitions) {
    if (partition.topic_partitions == 0) continue;
    if (topic == nullptr || *topic != key.first) count += partition.topic_partitions;
    topic = &key.first;
    if (partition.progress.known()) --count;
  }
  return count;
}

LagCauses CausesOf(const GroupPartitions& partitions, std::vector<LogId>& blocked) {
  LagCauses causes;
  for (const auto& [key, partition] : partitions) {
    const GroupLag lag = partition.lag();
    if (lag.behind_transaction > 0) blocked.push_back(partition.log);
    if (lag.stall != Stall::kNone) causes.stuck_partitions.push_back(key.first + "-" + std::to_string(key.second));
  }
  return causes;
}

}  // namespace lakestream::server::groups
