#include "server/group_state/consumer_group.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "server/group_state/assignors.h"

namespace lakestream::server::groups {
namespace {

// Matching visits every topic, so it is rate-limited. It is also repeated now and then, to follow changes of ACLs.
constexpr Duration kMinRegexInterval = std::chrono::seconds(1);
constexpr Duration kMaxRegexInterval = std::chrono::minutes(1);
// A member that waits for partitions polls faster, which shortens the time that nobody reads them.
constexpr Duration kWaitingHeartbeatInterval = std::chrono::milliseconds(500);

// Each new epoch of a member rewrites the group's record. In a larger group, a member whose partitions stay the same
// therefore keeps its epoch.
constexpr std::size_t kMaxEagerMembers = 16;

std::optional<PartitionList> OwnedIn(const wire::ConsumerGroupHeartbeatRequest& request) {
  if (!request.topic_partitions) return std::nullopt;
  PartitionList owned;
  for (const auto& topic : *request.topic_partitions) {
    for (const std::int32_t partition : topic.partitions) owned.push_back({topic.topic_id, partition});
  }
  return owned;
}

bool MayOwnAny(const std::optional<PartitionList>& owned, const HeldPartitions& partitions) {
  if (partitions.empty()) return false;
  return !owned || std::ranges::any_of(*owned, [&](const TopicPartition& p) { return partitions.contains(p); });
}

// The epoch at which the member got the partition, if it holds it.
std::optional<std::int32_t> HeldSince(const ConsumerMember& member, const TopicPartition& partition) {
  for (const HeldPartitions* held : {&member.assigned, &member.revoking}) {
    if (const auto it = held->find(partition); it != held->end()) return it->second;
  }
  return std::nullopt;
}

bool EpochIsValid(const ConsumerMember& member, std::int32_t epoch, const std::optional<PartitionList>& owned) {
  if (epoch == 0 || epoch == member.epoch) return true;
  return epoch == member.previous_epoch && epoch < member.epoch && owned &&
         std::ranges::all_of(*owned, [&](const TopicPartition& p) { return HeldSince(member, p).has_value(); });
}

template <class T>
bool Replace(T& field, T value) {
  if (field == value) return false;
  field = std::move(value);
  return true;
}

}  // namespace

void ConsumerGroup::Touch(const Step& step, ConsumerMember& member) {
  member.expires = member.classic() ? step.After(member.classic_session_timeout_ms)
                                    : step.now + step.timing.value_or(step.config.consumer).session_timeout;
}

void ConsumerGroup::Resume(Step& step) {
  for (auto& [id, member] : state_.members) {
    Touch(step, member);
    if (!member.revoking.empty()) member.rebalance_deadline = step.After(member.rebalance_timeout_ms);
    for (const auto& [partition, since] : member.assigned) held_.insert(partition);
    for (const auto& [partition, since] : member.revoking) held_.insert(partition);
  }
}

wire::ConsumerGroupHeartbeatResponse ConsumerGroup::Heartbeat(Step& step,
                                                              const wire::ConsumerGroupHeartbeatRequest& request,
                                                              const MemberClient& client, const TopicLookup& lookup) {
  wire::ConsumerGroupHeartbeatResponse response;
  const std::int32_t epoch = request.member_epoch;
  response.error_code = epoch == 0 ? Admit(step, request.member_id, client, false)
                                   : CheckMember(state_.members, request.member_id, client.instance_id);
  if (response.error_code != ErrorCode::kNone) return response;
  const auto it = state_.members.find(request.member_id);
  ConsumerMember& member = it->second;

  if (epoch < 0) {
    if (epoch == kLeaveEpoch) {
      Remove(step, it);
    } else {
      Release(member.revoking);
      member.epoch = kStaticLeaveEpoch;
      member.rebalance_deadline = kNever;
      Touch(step, member);
      step.changed = true;
    }
    response.member_id = request.member_id;
    response.member_epoch = epoch;
    return response;
  }

  const std::optional<PartitionList> owned = OwnedIn(request);
  if (!EpochIsValid(member, epoch, owned)) {
    response.error_code = ErrorCode::kFencedMemberEpoch;
    return response;
  }
  ApplyFields(step, member, request);
  Touch(step, member);
  UpdateTarget(step, member, lookup);
  const std::int32_t before = member.epoch;
  const bool reassigned = Reconcile(step, member, owned);
  if (member.epoch != before) member.previous_epoch = epoch;

  response.member_id = request.member_id;
  response.member_epoch = member.epoch;
  Duration interval = step.timing.value_or(step.config.consumer).heartbeat_interval;
  if (!Reconciled(member)) interval = std::min(interval, kWaitingHeartbeatInterval);
  response.heartbeat_interval_ms = static_cast<std::int32_t>(ToMillis(interval));
  // A client sends all fields after an error, when it may have missed an assignment.
  const bool full =
      request.rebalance_timeout_ms != -1 && owned && (request.subscribed_topic_names || request.subscribed_topic_regex);
  if (reassigned || full || epoch == 0 || epoch != before) {
    auto& topics = response.assignment.emplace().topic_partitions;
    for (const auto& [partition, since] : member.assigned) {
      if (topics.empty() || topics.back().topic_id != partition.topic) topics.emplace_back().topic_id = partition.topic;
      topics.back().partitions.push_back(partition.partition);
    }
  }
  return response;
}

ErrorCode ConsumerGroup::Admit(Step& step, const std::string& member_id, const MemberClient& client, bool classic) {
  Members& members = state_.members;
  auto it = members.find(member_id);
  if (it != members.end() && it->second.client.instance_id != client.instance_id) return ErrorCode::kFencedInstanceId;
  const std::int64_t started_ms = (it != members.end() ? it->second.client : client).started_ms;
  if (it == members.end() && client.instance_id) it = FindInstance(members, *client.instance_id);

  if (it == members.end()) {
    if (members.size() >= step.config.consumer_max_size) return ErrorCode::kGroupMaxSizeReached;
    it = members.try_emplace(member_id).first;
    NextEpoch(step);
  } else if (it->first != member_id || it->second.epoch == kStaticLeaveEpoch) {
    // Classic static members do not announce that they leave.
    if (it->second.epoch != kStaticLeaveEpoch && !classic && !it->second.classic()) {
      return ErrorCode::kUnreleasedInstanceId;
    }
    auto node = members.extract(it);
    node.key() = member_id;
    it = members.insert(std::move(node)).position;
    it->second.epoch = 0;
    it->second.previous_epoch = 0;
    for (auto& [partition, since] : it->second.assigned) since = 0;
  }
  it->second.client = client;
  it->second.client.started_ms = started_ms;
  if (!classic) it->second.classic_protocols.clear();
  step.changed = true;
  return ErrorCode::kNone;
}

// A field that is null is unchanged, except in the first request of a client.
void ConsumerGroup::ApplyFields(Step& step, ConsumerMember& member,
                                const wire::ConsumerGroupHeartbeatRequest& request) {
  const bool first = request.member_epoch == 0;
  if (request.rack_id && Replace(member.rack, request.rack_id)) step.changed = true;
  if (request.rebalance_timeout_ms >= 0 && Replace(member.rebalance_timeout_ms, request.rebalance_timeout_ms)) {
    step.changed = true;
  }
  bool reassign = false;
  if (request.subscribed_topic_names || first) {
    std::set<std::string> names;
    if (request.subscribed_topic_names) {
      names.insert(request.subscribed_topic_names->begin(), request.subscribed_topic_names->end());
    }
    reassign = Replace(member.topics, std::vector<std::string>(names.begin(), names.end()));
  }
  if (request.subscribed_topic_regex || first) {
    reassign = Replace(member.regex, request.subscribed_topic_regex.value_or("")) || reassign;
  }
  if ((request.server_assignor || first) && request.server_assignor != member.assignor) {
    const std::string before = Assignor();
    member.assignor = request.server_assignor;
    step.changed = true;
    reassign = reassign || Assignor() != before;
  }
  if (reassign) NextEpoch(step);
}

void ConsumerGroup::Remove(Step& step, Members::iterator it) {
  Release(it->second.assigned);
  Release(it->second.revoking);
  state_.members.erase(it);
  NextEpoch(step);
  if (!state_.members.empty()) return;
  state_.assignment_epoch = state_.epoch;
  state_.topics.clear();
  state_.regexes.clear();
  resolved_.clear();
}

// Changes share an epoch until an assignment has been computed for it.
void ConsumerGroup::NextEpoch(Step& step) {
  state_.epoch = state_.assignment_epoch + 1;
  topics_generation_.reset();
  step.changed = true;
}

void ConsumerGroup::Release(HeldPartitions& partitions) {
  for (const auto& [partition, since] : partitions) held_.erase(partition);
  partitions.clear();
}

void ConsumerGroup::ResolveRegex(Step& step, const std::string& regex, const TopicLookup& lookup) {
  const std::uint64_t generation = lookup.generation();
  if (const auto it = resolved_.find(regex); it != resolved_.end()) {
    const Duration interval = it->second.generation == generation ? kMaxRegexInterval : kMinRegexInterval;
    if (step.now < it->second.at + interval) return;
  }
  resolved_[regex] = {generation, step.now};
  if (Replace(state_.regexes[regex], lookup.Match(regex))) NextEpoch(step);
}

void ConsumerGroup::UpdateTarget(Step& step, const ConsumerMember& sender, const TopicLookup& lookup) {
  if (!sender.regex.empty()) ResolveRegex(step, sender.regex, lookup);
  const std::uint64_t generation = lookup.generation();
  if (topics_generation_ != generation) {
    std::map<std::string, TopicInfo> topics;
    for (const std::string& name : SubscribedTopics()) {
      const std::optional<TopicInfo> topic = lookup.Find(name);
      if (!topic) continue;
      const auto known = state_.topics.find(name);
      if (topic->partitions != TopicInfo::kUnreadable) {
        topics[name] = *topic;
      } else if (known != state_.topics.end() && known->second.id == topic->id) {
        topics[name] = known->second;  // the members keep their partitions
      }
    }
    if (Replace(state_.topics, std::move(topics))) NextEpoch(step);
    topics_generation_ = generation;
  }
  if (state_.assignment_epoch == state_.epoch) return;
  Assign();
  state_.assignment_epoch = state_.epoch;
  step.changed = true;
  ++step.rebalances;
}

void ConsumerGroup::Assign() {
  std::vector<TopicInfo> topics;
  std::map<std::string_view, std::size_t> index;
  for (const auto& [name, topic] : state_.topics) {
    index[name] = topics.size();
    topics.push_back(topic);
  }
  // Static members are ordered by instance ID, so that they keep their ranges across restarts.
  std::vector<Members::value_type*> order;
  order.reserve(state_.members.size());
  for (auto& entry : state_.members) order.push_back(&entry);
  std::ranges::sort(order, {}, [](const auto* m) { return std::tie(m->second.client.instance_id, m->first); });

  std::set<std::string_view> regexes;
  std::vector<AssignorMember> members(order.size());
  for (std::size_t i = 0; i < order.size(); ++i) {
    ConsumerMember& member = order[i]->second;
    std::vector<std::size_t>& subscribed = members[i].topics;
    const auto add = [&](const std::vector<std::string>& names) {
      for (const std::string& name : names) {
        if (const auto it = index.find(name); it != index.end()) subscribed.push_back(it->second);
      }
    };
    add(member.topics);
    if (const auto it = state_.regexes.find(member.regex); it != state_.regexes.end()) add(it->second);
    std::ranges::sort(subscribed);
    subscribed.erase(std::unique(subscribed.begin(), subscribed.end()), subscribed.end());
    members[i].current = std::move(member.target);
    regexes.insert(member.regex);
  }
  std::erase_if(state_.regexes, [&](const auto& entry) { return !regexes.contains(entry.first); });
  std::erase_if(resolved_, [&](const auto& entry) { return !regexes.contains(entry.first); });

  std::vector<PartitionList> targets =
      Assignor() == kRangeAssignor ? AssignRange(topics, members) : AssignUniform(topics, members);
  for (std::size_t i = 0; i < order.size(); ++i) order[i]->second.target = std::move(targets[i]);
}

bool ConsumerGroup::Reconciled(const ConsumerMember& member) const {
  if (!member.revoking.empty() || member.assigned.size() != member.target.size()) return false;
  if (member.epoch == state_.assignment_epoch) return true;
  return member.epoch > 0 && !member.classic() &&
         std::ranges::equal(member.assigned, member.target, {}, &HeldPartitions::value_type::first);
}

bool ConsumerGroup::Reconcile(Step& step, ConsumerMember& member, const std::optional<PartitionList>& owned) {
  const bool keeps_epoch = member.epoch == state_.assignment_epoch || state_.members.size() > kMaxEagerMembers;
  if ((keeps_epoch && Reconciled(member)) || MayOwnAny(owned, member.revoking)) return false;
  if (!member.revoking.empty()) step.changed = true;
  Release(member.revoking);
  member.rebalance_deadline = kNever;

  for (auto it = member.assigned.begin(); it != member.assigned.end();) {
    const auto at = it++;
    if (!std::ranges::binary_search(member.target, at->first)) member.revoking.insert(member.assigned.extract(at));
  }
  bool reassigned = !member.revoking.empty();
  if (MayOwnAny(owned, member.revoking)) {
    // The member stays at its epoch until it confirms the revocation.
    member.rebalance_deadline = step.After(member.rebalance_timeout_ms);
  } else {
    Release(member.revoking);
    if (Replace(member.epoch, state_.assignment_epoch)) step.changed = true;
    for (const TopicPartition& partition : member.target) {
      if (!held_.insert(partition).second) continue;
      member.assigned[partition] = member.epoch;
      reassigned = true;
    }
  }
  step.changed = step.changed || reassigned;
  return reassigned;
}

ErrorCode ConsumerGroup::CheckFetch(const MemberRef& from) const {
  const auto it = state_.members.find(from.member_id);
  if (it == state_.members.end()) return ErrorCode::kUnknownMemberId;
  if (from.epoch == it->second.epoch) return ErrorCode::kNone;
  return it->second.classic() ? ErrorCode::kIllegalGeneration : ErrorCode::kStaleMemberEpoch;
}

ErrorCode ConsumerGroup::CheckCommit(const MemberRef& from, bool knows_epochs, const PartitionList& partitions) const {
  if (from.epoch < 0 && state_.members.empty()) return ErrorCode::kNone;
  const ErrorCode error = CheckFetch(from);
  if (error == ErrorCode::kUnknownMemberId) return error;
  const ConsumerMember& member = state_.members.at(from.member_id);
  if (member.classic()) return error;
  if (!knows_epochs) return ErrorCode::kUnsupportedVersion;
  // A commit that a heartbeat overtook is valid for the partitions that the member has held since (KIP-1251).
  const auto held_then = [&](const TopicPartition& partition) {
    const std::optional<std::int32_t> since = HeldSince(member, partition);
    return since && *since <= from.epoch;
  };
  return from.epoch < member.epoch && std::ranges::all_of(partitions, held_then) ? ErrorCode::kNone : error;
}

void ConsumerGroup::Tick(Step& step) {
  for (auto it = state_.members.begin(); it != state_.members.end();) {
    const auto at = it++;
    if (std::min(at->second.expires, at->second.rebalance_deadline) <= step.now) Remove(step, at);
  }
}

MonotonicTime ConsumerGroup::NextDeadline() const {
  MonotonicTime next = kNever;
  for (const auto& [id, member] : state_.members) next = std::min({next, member.expires, member.rebalance_deadline});
  return next;
}

std::string_view ConsumerGroup::StateName() const {
  if (state_.members.empty()) return "Empty";
  if (state_.assignment_epoch != state_.epoch) return "Assigning";
  const bool stable = std::ranges::all_of(state_.members, [&](const auto& m) { return Reconciled(m.second); });
  return stable ? "Stable" : "Reconciling";
}

std::string ConsumerGroup::Assignor() const {
  int lead = 0;
  for (const auto& [id, member] : state_.members) {
    if (member.assignor) lead += *member.assignor == kRangeAssignor ? 1 : -1;
  }
  return std::string(lead > 0 ? kRangeAssignor : kUniformAssignor);
}

std::set<std::string> ConsumerGroup::SubscribedTopics() const {
  std::set<std::string> names;
  std::set<std::string_view> regexes;
  for (const auto& [id, member] : state_.members) {
    names.insert(member.topics.begin(), member.topics.end());
    regexes.insert(member.regex);
  }
  for (const auto& [regex, matches] : state_.regexes) {
    if (regexes.contains(regex)) names.insert(matches.begin(), matches.end());
  }
  return names;
}

PartitionsByName ConsumerGroup::AssignedByName(const ConsumerMember& member) const {
  PartitionsByName result;
  for (const auto& [name, topic] : state_.topics) {
    auto it = member.assigned.lower_bound({topic.id, 0});
    for (; it != member.assigned.end() && it->first.topic == topic.id; ++it) {
      result[name].push_back(it->first.partition);
    }
  }
  return result;
}

}  // namespace lakestream::server::groups
