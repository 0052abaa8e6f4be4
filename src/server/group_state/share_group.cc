#include "server/group_state/share_group.h"

#include <algorithm>
#include <utility>

namespace lakestream::server::groups {

void ShareGroup::Resume(Step& step) {
  for (auto& [id, member] : state_.members) member.expires = step.now + step.config.share.session_timeout;
}

wire::ShareGroupHeartbeatResponse ShareGroup::Heartbeat(Step& step, const wire::ShareGroupHeartbeatRequest& request,
                                                        const MemberClient& client, const TopicLookup& lookup,
                                                        std::int64_t incarnation) {
  wire::ShareGroupHeartbeatResponse response;
  const std::int32_t epoch = request.member_epoch;
  auto it = state_.members.find(request.member_id);
  const bool joins = it == state_.members.end();
  if (joins && epoch != 0) {
    response.error_code = ErrorCode::kUnknownMemberId;
  } else if (joins && state_.members.size() >= step.config.share_max_size) {
    response.error_code = ErrorCode::kGroupMaxSizeReached;
  } else if (epoch > 0 && epoch != it->second.epoch && epoch != it->second.previous_epoch &&
             (it->second.epoch != 0 || epoch > state_.epoch)) {
    response.error_code = ErrorCode::kFencedMemberEpoch;
  }
  if (response.error_code != ErrorCode::kNone) return response;
  response.member_id = request.member_id;
  response.member_epoch = epoch;
  if (epoch < 0) {
    state_.members.erase(it);
    NextEpoch(step);
    return response;
  }

  ShareMember& member = state_.members[request.member_id];
  bool changed = joins;
  if (epoch == 0) {
    member.client = client;
    member.rack = request.rack_id;
    step.changed = true;
  }
  if (request.subscribed_topic_names) {
    const std::set<std::string> names(request.subscribed_topic_names->begin(), request.subscribed_topic_names->end());
    changed = changed || !std::ranges::equal(names, member.topics);
    member.topics.assign(names.begin(), names.end());
  }
  if (changed || topics_generation_ != lookup.generation())
    changed = FollowTopics(step, lookup, incarnation) || changed;
  if (changed) NextEpoch(step);

  const MemberTiming timing = step.timing.value_or(step.config.share);
  member.expires = step.now + timing.session_timeout;
  if (std::exchange(member.epoch, state_.epoch) != state_.epoch) member.previous_epoch = epoch;
  response.member_epoch = member.epoch;
  response.heartbeat_interval_ms = static_cast<std::int32_t>(ToMillis(timing.heartbeat_interval));
  // A client names its topics after an error, when it may have missed an assignment.
  if (epoch != member.epoch || request.subscribed_topic_names) {
    auto& topics = response.assignment.emplace().topic_partitions;
    for (const TopicPartition& partition : member.assigned) {
      if (topics.empty() || topics.back().topic_id != partition.topic) topics.emplace_back().topic_id = partition.topic;
      topics.back().partitions.push_back(partition.partition);
    }
  }
  return response;
}

ShareTopic& ShareGroup::Track(Step& step, const std::string& name, const TopicInfo& topic, std::int64_t incarnation) {
  const auto [it, added] = state_.topics.try_emplace(topic.id, ShareTopic{name, incarnation, topic.partitions});
  step.changed = step.changed || added;
  return it->second;
}

ShareTopics ShareGroup::Untrack(Step& step, const std::function<bool(const Uuid&)>& matches) {
  ShareTopics removed;
  for (auto it = state_.topics.begin(); it != state_.topics.end();) {
    const auto at = it++;
    if (matches(at->first)) removed.insert(state_.topics.extract(at));
  }
  if (!removed.empty()) NextEpoch(step);
  return removed;
}

// A topic that the lookup lacks keeps its incarnation, because the lookup may be behind.
bool ShareGroup::FollowTopics(Step& step, const TopicLookup& lookup, std::int64_t incarnation) {
  topics_generation_ = lookup.generation();
  std::map<Uuid, std::int32_t> counts;
  for (const std::string& name : SubscribedTopics()) {
    const std::optional<TopicInfo> topic = lookup.Find(name);
    if (!topic) continue;
    counts[topic->id] = topic->partitions;
    if (topic->partitions != TopicInfo::kUnreadable) Track(step, name, *topic, incarnation);
  }
  bool changed = false;
  for (auto& [id, topic] : state_.topics) {
    const std::int32_t count = counts[id];
    if (count != TopicInfo::kUnreadable && std::exchange(topic.assigned_partitions, count) != count) changed = true;
  }
  return changed;
}

void ShareGroup::NextEpoch(Step& step) {
  ++state_.epoch;
  ++step.rebalances;
  step.changed = true;
  Assign();
}

// Topics with the same subscribers are divided among those, or shared evenly if they have fewer partitions. The result
// depends only on the stored state, so it need not be stored.
void ShareGroup::Assign() {
  std::vector<ShareMember*> all;
  std::map<std::string_view, std::vector<std::size_t>> subscribers;
  for (auto& [id, member] : state_.members) {
    member.assigned = PartitionList();
    for (const std::string& name : member.topics) subscribers[name].push_back(all.size());
    all.push_back(&member);
  }
  std::map<std::vector<std::size_t>, PartitionList> by_subscribers;
  for (const auto& [id, topic] : state_.topics) {
    const auto found = subscribers.find(topic.name);
    if (found == subscribers.end()) continue;
    PartitionList& partitions = by_subscribers[found->second];
    for (std::int32_t index = 0; index < topic.assigned_partitions; ++index) partitions.push_back({id, index});
  }
  for (const auto& [members, partitions] : by_subscribers) {
    if (partitions.empty()) continue;
    for (std::size_t i = 0; i < std::max(members.size(), partitions.size()); ++i) {
      all[members[i % members.size()]]->assigned.push_back(partitions[i % partitions.size()]);
    }
  }
  for (ShareMember* const member : all) std::ranges::sort(member->assigned);
}

void ShareGroup::Tick(Step& step) {
  const auto expired = [&step](const auto& member) { return member.second.expires <= step.now; };
  if (std::erase_if(state_.members, expired) > 0) NextEpoch(step);
}

MonotonicTime ShareGroup::NextDeadline() const {
  MonotonicTime next = kNever;
  for (const auto& [id, member] : state_.members) next = std::min(next, member.expires);
  return next;
}

std::set<std::string> ShareGroup::SubscribedTopics() const {
  std::set<std::string> names;
  for (const auto& [id, member] : state_.members) names.insert(member.topics.begin(), member.topics.end());
  return names;
}

PartitionsByName ShareGroup::AssignedByName(const ShareMember& member) const {
  PartitionsByName result;
  for (const TopicPartition& at : member.assigned) result[state_.topics.at(at.topic).name].push_back(at.partition);
  return result;
}

}  // namespace lakestream::server::groups
