#include "server/group_state/consumer_protocol.h"

#include <algorithm>
#include <utility>

#include "kafka/protocol/codec.h"
#include "kafka/protocol/messages/consumer_protocol_assignment.h"
#include "kafka/protocol/messages/consumer_protocol_subscription.h"

namespace lakestream::server::groups {
namespace {

constexpr std::int16_t kLatestEmbeddedVersion = 3;

// Returns the version that was read, which precedes the message.
template <class Message>
std::optional<std::int16_t> DecodeEmbedded(const Buffer& bytes, Message& message) {
  if (bytes.size() < 2) return std::nullopt;
  const auto stated = static_cast<std::int16_t>((bytes.data()[0] << 8) | bytes.data()[1]);
  const Buffer body = bytes.Slice(2, bytes.size() - 2);
  // Some clients state a version without sending its fields.
  for (auto version = std::min(stated, kLatestEmbeddedVersion); version >= 0; --version) {
    message = Message();
    if (wire::Decode(body, version, message).ok()) return version;
  }
  return std::nullopt;
}

template <class Topics>
PartitionsByName ByName(const Topics& topics) {
  PartitionsByName result;
  for (const auto& topic : topics) {
    std::vector<std::int32_t>& partitions = result[topic.topic];
    partitions.insert(partitions.end(), topic.partitions.begin(), topic.partitions.end());
  }
  return result;
}

}  // namespace

std::optional<Subscription> ParseSubscription(const std::vector<MemberProtocol>& protocols) {
  if (protocols.empty()) return std::nullopt;
  wire::ConsumerProtocolSubscription message;
  const std::optional<std::int16_t> version = DecodeEmbedded(protocols.front().metadata, message);
  if (!version) return std::nullopt;
  std::ranges::sort(message.topics);
  message.topics.erase(std::unique(message.topics.begin(), message.topics.end()), message.topics.end());
  if (message.rack_id == "") message.rack_id.reset();
  return Subscription{*version, std::move(message.topics), ByName(message.owned_partitions), message.rack_id};
}

std::optional<ClassicAssignment> ParseAssignment(const Buffer& bytes) {
  wire::ConsumerProtocolAssignment message;
  if (!bytes.empty() && !DecodeEmbedded(bytes, message)) return std::nullopt;
  return ClassicAssignment{ByName(message.assigned_partitions), message.user_data && !message.user_data->empty()};
}

Buffer EncodeAssignment(const PartitionsByName& partitions, std::int16_t version) {
  wire::ConsumerProtocolAssignment message;
  for (const auto& [topic, indexes] : partitions) message.assigned_partitions.push_back({topic, indexes});
  wire::Encoder out;
  out.Int16(version);
  wire::Encode(message, version, out);
  BufferChain bytes;
  for (Buffer& part : out.Finish()) bytes.Append(std::move(part));
  return bytes.Flatten();
}

}  // namespace lakestream::server::groups
