#include "server/group_state/classic_group.h"

#include <algorithm>
#include <utility>

#include "server/group_state/consumer_protocol.h"

namespace lakestream::server::groups {
namespace {

// A new member cannot send heartbeats, and its client may have given up on the parked request.
constexpr Duration kNewMemberJoinTimeout = std::chrono::minutes(5);

void Touch(const Step& step, ClassicMember& member) {
  if (!member.is_new) member.expires = step.After(member.session_timeout_ms);
}

// A member whose request is parked cannot send heartbeats on that connection, so it does not expire.
MonotonicTime ExpiryOf(const ClassicMember& member) {
  return !member.is_new && (member.parked_join != 0 || member.parked_sync != 0) ? kNever : member.expires;
}

void Update(const Step& step, ClassicMember& member, const JoinParams& join) {
  member.client.id = join.client.id;
  member.client.host = join.client.host;
  member.session_timeout_ms = join.session_timeout_ms;
  member.rebalance_timeout_ms = join.rebalance_timeout_ms;
  member.protocols = join.protocols;
  Touch(step, member);
}

// A retry supersedes the request that is parked.
void Park(Step& step, Ticket& parked) {
  step.Complete(parked, ErrorCode::kRebalanceInProgress);
  parked = step.ticket;
}

}  // namespace

void ClassicGroup::Resume(Step& step) {
  for (auto& [id, member] : state_.members) {
    Touch(step, member);
    member.owes_sync = state_.phase == ClassicPhase::kCompletingRebalance;
  }
  if (state_.phase == ClassicPhase::kPreparingRebalance || state_.phase == ClassicPhase::kCompletingRebalance) {
    phase_deadline_ = step.After(RebalanceTimeoutMs());
  }
  MaybeCompleteJoin(step);
}

void ClassicGroup::Join(Step& step, const JoinParams& join) {
  if (!HasRoomFor(step, join)) {
    if (const auto it = state_.members.find(join.member_id); it != state_.members.end()) {
      Remove(step, it);
      Rebalance(step);
    }
    return step.Reply(ErrorCode::kGroupMaxSizeReached);
  }
  if (!Supports(join)) return step.Reply(JoinError(ErrorCode::kInconsistentGroupProtocol, join.member_id));

  if (!join.member_id.empty()) {
    if (!join.client.instance_id && pending_.erase(join.member_id) != 0) return AddMember(step, join.member_id, join);
    const ErrorCode error = CheckMember(state_.members, join.member_id, join.client.instance_id);
    if (error != ErrorCode::kNone) return step.Reply(JoinError(error, join.member_id));
    return Rejoin(step, state_.members.find(join.member_id), join);
  }
  if (join.client.instance_id) {
    const auto old = FindInstance(state_.members, *join.client.instance_id);
    if (old != state_.members.end()) return ReplaceStatic(step, old, join);
  } else if (join.require_member_id) {
    if (pending_.size() >= std::max(step.config.max_size, GroupConfig().max_size)) {
      return step.Reply(ErrorCode::kGroupMaxSizeReached);
    }
    pending_[join.new_member_id] = step.After(join.session_timeout_ms);
    return step.Reply(JoinError(ErrorCode::kMemberIdRequired, join.new_member_id));
  }
  AddMember(step, join.new_member_id, join);
}

bool ClassicGroup::HasRoomFor(const Step& step, const JoinParams& join) const {
  const Members& members = state_.members;
  if (members.size() < step.config.max_size) return true;
  auto it = members.find(join.member_id);
  if (it == members.end() && join.client.instance_id) it = FindInstance(members, *join.client.instance_id);
  if (state_.phase != ClassicPhase::kPreparingRebalance) return it != members.end();
  // Counting those that have joined lets a group shrink to a limit that was lowered.
  if (it != members.end() && it->second.parked_join != 0) return true;
  const auto joined = std::ranges::count_if(members, [](const auto& m) { return m.second.parked_join != 0; });
  return std::cmp_less(joined, step.config.max_size);
}

bool ClassicGroup::Supports(const JoinParams& join) const {
  if (join.protocol_type.empty()) return false;
  if (!state_.members.empty() && join.protocol_type != state_.protocol_type) return false;
  return std::ranges::any_of(join.protocols, [&](const MemberProtocol& p) { return SupportedByAll(p.name); });
}

bool ClassicGroup::SupportedByAll(const std::string& protocol) const {
  return std::ranges::all_of(state_.members,
                             [&](const auto& m) { return FindProtocol(m.second.protocols, protocol) != nullptr; });
}

// Each member votes for its first protocol that all support. The leader's order breaks ties.
std::string ClassicGroup::SelectProtocol() const {
  const std::vector<MemberProtocol>& offered = state_.members.at(state_.leader).protocols;
  std::map<std::string, int> votes;
  for (const MemberProtocol& protocol : offered) {
    if (SupportedByAll(protocol.name)) votes[protocol.name] = 0;
  }
  for (const auto& [id, member] : state_.members) {
    const auto first = std::ranges::find_if(member.protocols, [&](const auto& p) { return votes.contains(p.name); });
    if (first != member.protocols.end()) ++votes[first->name];
  }
  std::string best;
  int most = 0;
  for (const MemberProtocol& protocol : offered) {
    if (votes[protocol.name] <= most) continue;
    best = protocol.name;
    most = votes[best];
  }
  return best;
}

void ClassicGroup::AddMember(Step& step, const std::string& member_id, const JoinParams& join) {
  if (state_.members.empty()) {
    state_.protocol_type = join.protocol_type;
    state_.leader = member_id;
  }
  ClassicMember& member = state_.members[member_id];
  member.client = join.client;
  member.is_new = true;
  member.expires = step.now + kNewMemberJoinTimeout;
  Update(step, member, join);
  Park(step, member.parked_join);
  if (initial_delay_ != kNever) {
    initial_delay_ =
        std::max(initial_delay_, std::min(step.now + step.config.initial_rebalance_delay, phase_deadline_));
  }
  Rebalance(step);
}

void ClassicGroup::Rejoin(Step& step, Members::iterator it, const JoinParams& join) {
  ClassicMember& member = it->second;
  // A member that missed its response gets it again. The leader of a stable group asks for a new assignment.
  const bool repeat = state_.phase == ClassicPhase::kCompletingRebalance ||
                      (state_.phase == ClassicPhase::kStable && it->first != state_.leader);
  if (repeat && member.protocols == join.protocols) {
    Touch(step, member);
    return step.Reply(JoinResponse(it->first));
  }
  Update(step, member, join);
  Park(step, member.parked_join);
  Rebalance(step);
}

void ClassicGroup::ReplaceStatic(Step& step, Members::iterator old, const JoinParams& join) {
  const std::string old_leader = state_.leader;
  step.Complete(old->second.parked_join, JoinError(ErrorCode::kFencedInstanceId, old->first));
  step.Complete(old->second.parked_sync, ErrorCode::kFencedInstanceId);
  if (old->first == state_.leader) state_.leader = join.new_member_id;
  auto node = state_.members.extract(old);
  node.key() = join.new_member_id;
  ClassicMember& member = state_.members.insert(std::move(node)).position->second;
  Update(step, member, join);
  step.changed = true;

  if (state_.phase != ClassicPhase::kStable || SelectProtocol() != state_.protocol_name) {
    Park(step, member.parked_join);
    return Rebalance(step);
  }
  // A stable group ignores a new assignment. Clients that cannot be told to skip it are not told that they lead.
  wire::JoinGroupResponse response = JoinResponse(join.new_member_id);
  if (join.can_skip_assignment) {
    response.skip_assignment = state_.leader == join.new_member_id;
  } else {
    response.leader = old_leader;
    response.members.clear();
  }
  step.Reply(std::move(response));
}

void ClassicGroup::Remove(Step& step, Members::iterator it) {
  step.Complete(it->second.parked_join, ErrorCode::kUnknownMemberId);
  step.Complete(it->second.parked_sync, ErrorCode::kUnknownMemberId);
  state_.members.erase(it);
  step.changed = true;
}

void ClassicGroup::Rebalance(Step& step) {
  if (state_.phase != ClassicPhase::kPreparingRebalance) PrepareRebalance(step);
  MaybeCompleteJoin(step);
}

void ClassicGroup::PrepareRebalance(Step& step) {
  for (auto& [id, member] : state_.members) {
    if (member.parked_sync != 0) Touch(step, member);
    step.Complete(member.parked_sync, ErrorCode::kRebalanceInProgress);
    member.owes_sync = false;
  }
  phase_deadline_ = step.After(RebalanceTimeoutMs());
  if (state_.phase == ClassicPhase::kEmpty) {
    initial_delay_ = step.now + step.config.initial_rebalance_delay;
    phase_deadline_ = std::max(phase_deadline_, initial_delay_);
  }
  state_.phase = ClassicPhase::kPreparingRebalance;
  step.changed = true;
}

void ClassicGroup::AbortParked(Step& step) {
  for (auto& [id, member] : state_.members) {
    step.Complete(member.parked_join, JoinError(ErrorCode::kRebalanceInProgress, id));
    step.Complete(member.parked_sync, ErrorCode::kRebalanceInProgress);
  }
}

void ClassicGroup::MaybeCompleteJoin(Step& step) {
  if (state_.phase != ClassicPhase::kPreparingRebalance) return;
  bool complete = step.now >= std::min(initial_delay_, phase_deadline_) || state_.members.empty();
  if (!complete && initial_delay_ == kNever && pending_.empty()) {
    complete = std::ranges::all_of(state_.members, [](const auto& m) { return m.second.parked_join != 0; });
  }
  if (complete) CompleteJoin(step);
}

void ClassicGroup::CompleteJoin(Step& step) {
  Members& members = state_.members;
  initial_delay_ = kNever;
  for (auto it = members.begin(); it != members.end();) {
    const auto at = it++;
    if (at->second.parked_join == 0 && !at->second.client.instance_id) Remove(step, at);
  }
  auto leader = members.find(state_.leader);
  if (leader == members.end() || leader->second.parked_join == 0) {
    leader = std::ranges::find_if(members, [](const auto& m) { return m.second.parked_join != 0; });
  }
  if (!members.empty() && leader == members.end()) {
    // Only absent static members are left. Wait until one joins or all expire.
    phase_deadline_ = step.After(std::max(RebalanceTimeoutMs(), 100));
    return;
  }

  ++state_.generation;
  step.changed = true;
  if (members.empty()) {
    state_.phase = ClassicPhase::kEmpty;
    state_.protocol_name.reset();
    state_.leader.clear();
    phase_deadline_ = kNever;
    return;
  }
  ++step.rebalances;
  state_.phase = ClassicPhase::kCompletingRebalance;
  state_.leader = leader->first;
  state_.protocol_name = SelectProtocol();
  phase_deadline_ = step.After(RebalanceTimeoutMs());
  for (auto& [id, member] : members) {
    member.is_new = false;
    member.owes_sync = true;
    if (member.parked_join == 0) continue;
    Touch(step, member);
    step.Complete(member.parked_join, JoinResponse(id));
  }
}

std::int32_t ClassicGroup::RebalanceTimeoutMs() const {
  std::int32_t longest = 0;
  for (const auto& [id, member] : state_.members) longest = std::max(longest, member.rebalance_timeout_ms);
  return longest;
}

wire::JoinGroupResponse ClassicGroup::JoinResponse(const std::string& member_id) const {
  wire::JoinGroupResponse response;
  response.member_id = member_id;
  response.generation_id = state_.generation;
  response.protocol_type = state_.protocol_type;
  response.protocol_name = state_.protocol_name;
  response.leader = state_.leader;
  if (member_id != state_.leader) return response;
  for (const auto& [id, member] : state_.members) {
    auto& out = response.members.emplace_back();
    out.member_id = id;
    out.group_instance_id = member.client.instance_id;
    if (const Buffer* metadata = FindProtocol(member.protocols, state_.protocol_name.value_or(""))) {
      out.metadata = *metadata;
    }
  }
  return response;
}

wire::SyncGroupResponse ClassicGroup::SyncResponse(const ClassicMember& member) const {
  wire::SyncGroupResponse response;
  response.protocol_type = state_.protocol_type;
  response.protocol_name = state_.protocol_name;
  response.assignment = member.assignment;
  return response;
}

void ClassicGroup::Sync(Step& step, const wire::SyncGroupRequest& request) {
  const ErrorCode error = CheckMember(state_.members, request.member_id, request.group_instance_id);
  if (error != ErrorCode::kNone) return step.Reply(error);
  if (request.generation_id != state_.generation) return step.Reply(ErrorCode::kIllegalGeneration);
  if ((request.protocol_type && request.protocol_type != state_.protocol_type) ||
      (request.protocol_name && state_.protocol_name && request.protocol_name != state_.protocol_name)) {
    return step.Reply(ErrorCode::kInconsistentGroupProtocol);
  }
  if (state_.phase == ClassicPhase::kPreparingRebalance) return step.Reply(ErrorCode::kRebalanceInProgress);

  ClassicMember& sender = state_.members.at(request.member_id);
  sender.owes_sync = false;
  Park(step, sender.parked_sync);
  if (state_.phase == ClassicPhase::kCompletingRebalance) {
    if (request.member_id != state_.leader) return;
    for (auto& [id, member] : state_.members) member.assignment = Buffer();
    for (const auto& given : request.assignments) {
      const auto it = state_.members.find(given.member_id);
      // Copied so that the group does not pin the request's frame.
      if (it != state_.members.end()) it->second.assignment = Buffer::CopyOf(given.assignment.span());
    }
    state_.phase = ClassicPhase::kStable;
    step.changed = true;
  }
  bool owed = false;
  for (auto& [id, member] : state_.members) {
    owed = owed || member.owes_sync;
    if (member.parked_sync == 0) continue;
    Touch(step, member);
    step.Complete(member.parked_sync, SyncResponse(member));
  }
  if (!owed) phase_deadline_ = kNever;
}

ErrorCode ClassicGroup::Heartbeat(Step& step, const MemberRef& from) {
  const ErrorCode error = CheckMember(state_.members, from.member_id, from.instance_id);
  if (error != ErrorCode::kNone) return error;
  if (from.epoch != state_.generation) return ErrorCode::kIllegalGeneration;
  Touch(step, state_.members.at(from.member_id));
  return state_.phase == ClassicPhase::kPreparingRebalance ? ErrorCode::kRebalanceInProgress : ErrorCode::kNone;
}

ErrorCode ClassicGroup::Leave(Step& step, const MemberRef& who) {
  if (pending_.erase(who.member_id) != 0) {
    MaybeCompleteJoin(step);
    return ErrorCode::kNone;
  }
  auto it = state_.members.end();
  if (const ErrorCode error = FindLeaving(state_.members, who, it); error != ErrorCode::kNone) return error;
  Remove(step, it);
  Rebalance(step);
  return ErrorCode::kNone;
}

ErrorCode ClassicGroup::CheckCommit(Step& step, const MemberRef& from) {
  if (from.epoch < 0 && state_.phase == ClassicPhase::kEmpty) return ErrorCode::kNone;
  const ErrorCode error = Heartbeat(step, from);
  // Members commit before they rejoin, but not between the join and the new assignment.
  if (error == ErrorCode::kRebalanceInProgress) return ErrorCode::kNone;
  if (error == ErrorCode::kNone && state_.phase == ClassicPhase::kCompletingRebalance) {
    return ErrorCode::kRebalanceInProgress;
  }
  return error;
}

void ClassicGroup::Tick(Step& step) {
  std::erase_if(pending_, [&](const auto& pending) { return pending.second <= step.now; });
  const bool sync_overdue = state_.phase != ClassicPhase::kPreparingRebalance && step.now >= phase_deadline_;
  if (sync_overdue) phase_deadline_ = kNever;
  bool removed = false;
  for (auto it = state_.members.begin(); it != state_.members.end();) {
    const auto at = it++;
    if (ExpiryOf(at->second) > step.now && !(sync_overdue && at->second.owes_sync)) continue;
    Remove(step, at);
    removed = true;
  }
  if (removed) return Rebalance(step);
  MaybeCompleteJoin(step);
}

MonotonicTime ClassicGroup::NextDeadline() const {
  MonotonicTime next = std::min(phase_deadline_, initial_delay_);
  for (const auto& [id, expires] : pending_) next = std::min(next, expires);
  for (const auto& [id, member] : state_.members) next = std::min(next, ExpiryOf(member));
  return next;
}

std::string_view ClassicGroup::StateName() const {
  switch (state_.phase) {
    case ClassicPhase::kPreparingRebalance: return "PreparingRebalance";
    case ClassicPhase::kCompletingRebalance: return "CompletingRebalance";
    case ClassicPhase::kStable: return "Stable";
    case ClassicPhase::kEmpty: break;
  }
  return "Empty";
}

std::optional<std::set<std::string>> ClassicGroup::SubscribedTopics() const {
  std::set<std::string> topics;
  for (const auto& [id, member] : state_.members) {
    if (state_.protocol_type != kConsumerProtocolType) return std::nullopt;
    const std::optional<Subscription> subscription = ParseSubscription(member.protocols);
    if (!subscription) return std::nullopt;
    topics.insert(subscription->topics.begin(), subscription->topics.end());
  }
  return topics;
}

}  // namespace lakestream::server::groups
