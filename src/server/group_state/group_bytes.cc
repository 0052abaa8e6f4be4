#include "server/group_state/group_bytes.h"

#include <algorithm>

#include "server/group_state/heap_bytes.h"

namespace lakestream::server::groups {
namespace {

// A map node with the longest member ID that the gateway generates.
constexpr std::size_t kPendingIdBytes = 352;

std::size_t Excess(std::size_t after, std::size_t before) { return after - std::min(after, before); }

std::size_t BytesOf(const std::optional<std::string>& text) { return text ? HeapBytes(*text) : 0; }

std::size_t BytesOf(const MemberClient& client) {
  return BytesOf(client.instance_id) + HeapBytes(client.id) + HeapBytes(client.host);
}

std::size_t BytesOf(const std::vector<std::string>& names) {
  std::size_t bytes = names.capacity() * sizeof(std::string);
  for (const std::string& name : names) bytes += HeapBytes(name);
  return bytes;
}

std::size_t BytesOf(const std::vector<MemberProtocol>& protocols) {
  std::size_t bytes = protocols.capacity() * sizeof(MemberProtocol);
  for (const MemberProtocol& protocol : protocols) bytes += HeapBytes(protocol.name) + HeapBytes(protocol.metadata);
  return bytes;
}

template <class Map>
std::size_t NodeBytes(const Map& map) {
  return map.size() * (sizeof(typename Map::value_type) + kMapNodeBytes);
}

std::size_t BytesOf(const ClassicState& state) {
  std::size_t bytes = HeapBytes(state.protocol_type) + BytesOf(state.protocol_name) + HeapBytes(state.leader) +
                      NodeBytes(state.members);
  for (const auto& [id, member] : state.members) {
    bytes += HeapBytes(id) + BytesOf(member.client) + BytesOf(member.protocols) + HeapBytes(member.assignment);
  }
  return bytes;
}

std::size_t BytesOf(const ConsumerState& state) {
  std::size_t bytes = NodeBytes(state.members) + NodeBytes(state.topics) + NodeBytes(state.regexes);
  for (const auto& [id, member] : state.members) {
    bytes += HeapBytes(id) + BytesOf(member.client) + BytesOf(member.rack) + BytesOf(member.topics) +
             HeapBytes(member.regex) + (member.target.capacity() * sizeof(TopicPartition)) +
             NodeBytes(member.assigned) + NodeBytes(member.revoking) + BytesOf(member.classic_protocols);
  }
  for (const auto& [name, topic] : state.topics) bytes += HeapBytes(name);
  // Each expression is also the key of the time at which it was matched.
  for (const auto& [regex, names] : state.regexes) bytes += (2 * HeapBytes(regex)) + BytesOf(names);
  return bytes;
}

std::size_t BytesOf(const ShareGroupState& state) {
  std::size_t bytes = NodeBytes(state.members) + NodeBytes(state.topics);
  for (const auto& [id, member] : state.members) {
    bytes += HeapBytes(id) + BytesOf(member.client) + BytesOf(member.rack) + BytesOf(member.topics) +
             (member.assigned.capacity() * sizeof(TopicPartition));
  }
  for (const auto& [id, topic] : state.topics) bytes += HeapBytes(topic.name);
  return bytes;
}

// The member that a request updates or replaces, or null.
template <class Member>
const Member* Sender(const std::map<std::string, Member>& members, const std::string& member_id,
                     const std::optional<std::string>& instance_id) {
  auto it = members.find(member_id);
  if (it == members.end() && instance_id) it = FindInstance(members, *instance_id);
  return it == members.end() ? nullptr : &it->second;
}

}  // namespace

std::size_t MembershipBytes(const Group& group) {
  if (group.share() != nullptr) return BytesOf(group.share()->state());
  if (group.consumer() != nullptr) return BytesOf(group.consumer()->state());
  return BytesOf(group.classic()->state()) + (group.classic()->pending_members() * kPendingIdBytes);
}

std::size_t GrowthOf(const Group& group, const JoinParams& join) {
  if (group.share() != nullptr) return 0;
  const std::size_t given = BytesOf(join.client) + BytesOf(join.protocols);
  if (group.classic() != nullptr) {
    const auto* member = Sender(group.classic()->state().members, join.member_id, join.client.instance_id);
    if (member != nullptr) return Excess(given, BytesOf(member->client) + BytesOf(member->protocols));
  } else if (const auto* member = Sender(group.consumer()->state().members, join.member_id, join.client.instance_id)) {
    return Excess(given, BytesOf(member->client) + BytesOf(member->classic_protocols));
  }
  return given + sizeof(ConsumerMember) + kPendingIdBytes;
}

std::size_t GrowthOf(const Group& group, const wire::SyncGroupRequest& request) {
  if (group.classic() == nullptr || request.assignments.empty()) return 0;
  std::size_t given = 0;
  std::size_t held = 0;
  for (const auto& assignment : request.assignments) given += HeapBytes(assignment.assignment);
  for (const auto& [id, member] : group.classic()->state().members) held += HeapBytes(member.assignment);
  return Excess(given, held);
}

std::size_t GrowthOf(const Group& group, const wire::ConsumerGroupHeartbeatRequest& request) {
  const ConsumerMember* member = nullptr;
  if (group.consumer() != nullptr) member = Sender(group.consumer()->state().members, request.member_id, {});
  if (request.member_epoch < 0 || (member == nullptr && request.member_epoch != 0)) return 0;
  std::size_t given = BytesOf(request.subscribed_topic_regex) + BytesOf(request.rack_id);
  if (request.subscribed_topic_names) {
    for (const std::string& name : *request.subscribed_topic_names) given += sizeof(std::string) + name.size();
  }
  if (member == nullptr) return given + sizeof(ConsumerMember) + kMapNodeBytes + HeapBytes(request.member_id);
  std::size_t held = HeapBytes(member->regex) + BytesOf(member->rack);
  for (const std::string& name : member->topics) held += sizeof(std::string) + name.size();
  return Excess(given, held);
}

std::size_t GrowthOf(const Group& group, const wire::ShareGroupHeartbeatRequest& request) {
  if (request.member_epoch < 0 || !request.subscribed_topic_names) return 0;
  const ShareMember* member = nullptr;
  if (group.share() != nullptr) member = Sender(group.share()->state().members, request.member_id, {});
  const std::size_t given = BytesOf(*request.subscribed_topic_names) + BytesOf(request.rack_id);
  if (member != nullptr) return Excess(given, BytesOf(member->topics) + BytesOf(member->rack));
  return given + sizeof(ShareMember) + kMapNodeBytes + HeapBytes(request.member_id);
}

std::size_t GrowthOf(const Group& group, const Group::Commits& commits) {
  std::size_t bytes = 0;
  for (const auto& [partition, offset] : commits) {
    const CommittedOffset* const stored = group.offsets().Find(partition);
    const std::size_t metadata = HeapBytes(offset.metadata);
    bytes += stored != nullptr ? Excess(metadata, HeapBytes(stored->metadata)) : OffsetTable::kOffsetBytes + metadata;
  }
  return bytes;
}

}  // namespace lakestream::server::groups
