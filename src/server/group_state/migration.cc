// Classic members in a consumer group. To them the member epoch is the generation, there is no leader, and each step
// toward the target assignment is a rebalance.

#include <algorithm>
#include <utility>

#include "server/group_state/consumer_group.h"

namespace lakestream::server::groups {
namespace {

PartitionList WithTopicIds(const PartitionsByName& partitions, const TopicLookup& lookup) {
  std::set<TopicPartition> result;
  for (const auto& [name, indexes] : partitions) {
    const std::optional<TopicInfo> topic = lookup.Find(name);
    if (!topic) continue;
    for (const std::int32_t index : indexes) result.insert({topic->id, index});
  }
  return PartitionList(result.begin(), result.end());
}

// The user data of these, where a client sends any, only helps them to be sticky.
bool IsStandardAssignor(std::string_view name) {
  return name == "range" || name == "roundrobin" || name == "sticky" || name == "cooperative-sticky";
}

std::int16_t EmbeddedVersion(const ConsumerMember& member) {
  const std::optional<Subscription> subscription = ParseSubscription(member.classic_protocols);
  return subscription ? subscription->version : std::int16_t{0};
}

}  // namespace

std::optional<ConsumerState> ConsumerGroup::Upgrade(const ClassicState& classic, const TopicLookup& lookup) {
  ConsumerState state;
  state.assignment_epoch = classic.generation;
  state.epoch = classic.generation + 1;
  std::set<TopicPartition> seen;
  for (const auto& [id, old] : classic.members) {
    const std::optional<Subscription> subscription = ParseSubscription(old.protocols);
    const std::optional<ClassicAssignment> assignment = ParseAssignment(old.assignment);
    if (classic.protocol_type != kConsumerProtocolType || !subscription || !assignment) return std::nullopt;
    // A custom assignor may need its user data, which the coordinator cannot produce.
    if (assignment->has_user_data && !IsStandardAssignor(classic.protocol_name.value_or(""))) return std::nullopt;
    ConsumerMember& member = state.members[id];
    member.client = old.client;
    member.rack = subscription->rack;
    member.epoch = classic.generation;
    member.previous_epoch = classic.generation;
    member.rebalance_timeout_ms = old.rebalance_timeout_ms;
    member.topics = subscription->topics;
    member.classic_protocols = old.protocols;
    member.classic_session_timeout_ms = old.session_timeout_ms;
    member.target = WithTopicIds(assignment->partitions, lookup);
    for (const TopicPartition& partition : member.target) {
      if (!seen.insert(partition).second) return std::nullopt;
      member.assigned[partition] = classic.generation;
    }
  }
  return state;
}

std::optional<ClassicState> ConsumerGroup::Downgrade() const {
  const auto ready = [&](const auto& m) {
    return m.second.classic() && Reconciled(m.second) && m.second.rebalance_deadline == kNever;
  };
  if (state_.members.empty() || state_.epoch != state_.assignment_epoch ||
      !std::ranges::all_of(state_.members, ready)) {
    return std::nullopt;
  }
  ClassicState classic;
  classic.phase = ClassicPhase::kStable;
  classic.generation = state_.epoch;
  classic.protocol_type = kConsumerProtocolType;
  for (const auto& [id, old] : state_.members) {
    ClassicMember& member = classic.members[id];
    member.client = old.client;
    member.session_timeout_ms = old.classic_session_timeout_ms;
    member.rebalance_timeout_ms = old.rebalance_timeout_ms;
    member.protocols = old.classic_protocols;
    member.assignment = EncodeAssignment(AssignedByName(old), EmbeddedVersion(old));
  }
  return classic;
}

wire::JoinGroupResponse ConsumerGroup::ClassicJoin(Step& step, const JoinParams& join, const TopicLookup& lookup) {
  // The classic members keep a protocol in common, which they need after a downgrade.
  const auto common = [&](const MemberProtocol& protocol) {
    return std::ranges::all_of(state_.members, [&](const auto& m) {
      return !m.second.classic() || FindProtocol(m.second.classic_protocols, protocol.name) != nullptr;
    });
  };
  const std::optional<Subscription> subscription = ParseSubscription(join.protocols);
  if (join.protocol_type != kConsumerProtocolType || !subscription || !std::ranges::any_of(join.protocols, common)) {
    return JoinError(ErrorCode::kInconsistentGroupProtocol, join.member_id);
  }
  if (join.member_id.empty() && !join.client.instance_id && join.require_member_id) {
    return JoinError(ErrorCode::kMemberIdRequired, join.new_member_id);
  }
  ErrorCode error = ErrorCode::kNone;
  if (join.client.instance_id && !join.member_id.empty()) {
    error = CheckMember(state_.members, join.member_id, join.client.instance_id);
  }
  const std::string& member_id = join.member_id.empty() ? join.new_member_id : join.member_id;
  if (error == ErrorCode::kNone) error = Admit(step, member_id, join.client, true);
  if (error != ErrorCode::kNone) return JoinError(error, join.member_id);

  ConsumerMember& member = state_.members.at(member_id);
  if (member.topics != subscription->topics || !member.regex.empty()) NextEpoch(step);
  member.topics = subscription->topics;
  member.regex.clear();
  member.assignor.reset();
  member.rack = subscription->rack;
  member.rebalance_timeout_ms = join.rebalance_timeout_ms;
  member.classic_protocols = join.protocols;
  member.classic_session_timeout_ms = join.session_timeout_ms;
  Touch(step, member);
  UpdateTarget(step, member, lookup);
  Reconcile(step, member, WithTopicIds(subscription->owned, lookup));
  member.rebalance_deadline = step.After(member.rebalance_timeout_ms);

  wire::JoinGroupResponse response;
  response.member_id = member_id;
  response.generation_id = member.epoch;
  response.protocol_type = kConsumerProtocolType;
  response.protocol_name = join.protocols.front().name;
  return response;
}

ErrorCode ConsumerGroup::CheckClassic(const MemberRef& from) const {
  const ErrorCode error = CheckMember(state_.members, from.member_id, from.instance_id);
  if (error != ErrorCode::kNone) return error;
  return state_.members.at(from.member_id).classic() ? CheckFetch(from) : ErrorCode::kUnknownMemberId;
}

Outcome ConsumerGroup::ClassicSync(Step& step, const wire::SyncGroupRequest& request) {
  const ErrorCode error = CheckClassic({request.member_id, request.group_instance_id, request.generation_id});
  if (error != ErrorCode::kNone) return error;
  ConsumerMember& member = state_.members.at(request.member_id);
  if ((request.protocol_type && request.protocol_type != kConsumerProtocolType) ||
      (request.protocol_name && FindProtocol(member.classic_protocols, *request.protocol_name) == nullptr)) {
    return ErrorCode::kInconsistentGroupProtocol;
  }
  Touch(step, member);
  if (member.epoch < state_.epoch && member.revoking.empty()) {
    member.rebalance_deadline = step.After(member.rebalance_timeout_ms);
    return ErrorCode::kRebalanceInProgress;
  }
  member.rebalance_deadline = kNever;
  wire::SyncGroupResponse response;
  response.protocol_type = kConsumerProtocolType;
  response.protocol_name = request.protocol_name.value_or(member.classic_protocols.front().name);
  response.assignment = EncodeAssignment(AssignedByName(member), EmbeddedVersion(member));
  return response;
}

ErrorCode ConsumerGroup::ClassicHeartbeat(Step& step, const MemberRef& from, const TopicLookup& lookup) {
  if (const ErrorCode error = CheckClassic(from); error != ErrorCode::kNone) return error;
  ConsumerMember& member = state_.members.at(from.member_id);
  Touch(step, member);
  UpdateTarget(step, member, lookup);
  if (Reconciled(member)) return ErrorCode::kNone;
  const auto unreleased = [&](const TopicPartition& p) { return !member.assigned.contains(p) && held_.contains(p); };
  if (member.epoch == state_.epoch && member.revoking.empty() && std::ranges::any_of(member.target, unreleased)) {
    return ErrorCode::kNone;
  }
  member.rebalance_deadline = std::min(member.rebalance_deadline, step.After(member.rebalance_timeout_ms));
  return ErrorCode::kRebalanceInProgress;
}

ErrorCode ConsumerGroup::Leave(Step& step, const MemberRef& who) {
  auto it = state_.members.end();
  const ErrorCode error = FindLeaving(state_.members, who, it);
  if (error == ErrorCode::kNone) Remove(step, it);
  return error;
}

}  // namespace lakestream::server::groups
