#include "server/testing/members.h"

namespace lakestream::server::fixture {

ErrorCode ClassicMember::Join(std::int16_t version) {
  wire::Encoder encoder;
  encoder.Int16(0);
  Encode(wire::ConsumerProtocolSubscription{.topics = {"t"}, .user_data = Buffer(std::string(user_data_bytes, '\0'))},
         0, encoder);
  BufferChain subscription;
  for (const Buffer& part : encoder.Finish()) subscription.Append(part);
  wire::JoinGroupRequest request{.group_id = group,
                                 .session_timeout_ms = session_ms,
                                 .rebalance_timeout_ms = 300'000,
                                 .member_id = id,
                                 .protocol_type = "consumer"};
  request.protocols.push_back({"range", subscription.Flatten()});
  const wire::JoinGroupResponse response = client.Call(request, version);
  id = response.member_id;
  generation = response.generation_id;
  return response.error_code;
}

ErrorCode ClassicMember::Sync(std::size_t assignment_bytes) {
  wire::SyncGroupRequest request{group, generation, id};
  request.assignments.push_back({id, Buffer(std::string(assignment_bytes, '\0'))});
  return client.Call(request, 5).error_code;
}

ErrorCode ClassicMember::Heartbeat() {
  return client.Call(wire::HeartbeatRequest{group, generation, id}, 4).error_code;
}

ErrorCode ClassicMember::Commit(const Offsets& offsets) {
  wire::OffsetCommitRequest request = CommitOf(group, "t", offsets);
  request.member_id = id;
  request.generation_id_or_member_epoch = generation;
  return ErrorOf(client.Call(request, 8));
}

wire::ConsumerGroupHeartbeatResponse ConsumerMember::Heartbeat() {
  const wire::ConsumerGroupHeartbeatRequest request{.group_id = group,
                                                    .member_id = id,
                                                    .member_epoch = epoch,
                                                    .rebalance_timeout_ms = 300'000,
                                                    .subscribed_topic_names = topics,
                                                    .topic_partitions = owned};
  wire::ConsumerGroupHeartbeatResponse response = client.Call(request, 1);
  if (response.error_code == kNone) epoch = response.member_epoch;
  if (response.assignment) {
    owned.clear();
    for (const auto& topic : response.assignment->topic_partitions) owned.push_back({topic.topic_id, topic.partitions});
  }
  return response;
}

Strings ManyTopicNames() {
  Strings names;
  for (int i = 1000; i < 5000; ++i) names.push_back(std::string(236, '0') + std::to_string(i));
  return names;
}

std::string Acquired(const wire::ShareFetchResponse& response) {
  Require(response.error_code);
  if (response.responses.empty()) return "";
  const auto& partition = response.responses[0].partitions.at(0);
  Require(partition.error_code);
  Require(partition.acknowledge_error_code);
  std::string text;
  for (const auto& [first, last, deliveries] : partition.acquired_records) {
    text += (text.empty() ? "" : " ") + std::to_string(first);
    if (last != first) text += "-" + std::to_string(last);
    text += ":" + std::to_string(deliveries);
  }
  return text;
}

ShareMember::ShareMember(Client connection, std::string id, std::string group, std::string topic)
    : client(std::move(connection)),
      id_(std::move(id)),
      group_(std::move(group)),
      topic_(std::move(topic)),
      topic_id_(client.DescribeTopic(topic_).topic_id) {
  Require(Heartbeat().error_code);
}

wire::ShareGroupHeartbeatResponse ShareMember::Heartbeat() {
  wire::ShareGroupHeartbeatRequest request{group_, id_, member_epoch_};
  if (member_epoch_ == 0) request.subscribed_topic_names = Strings{topic_};
  wire::ShareGroupHeartbeatResponse response = client.Call(request, 1);
  if (response.error_code == kNone) member_epoch_ = response.member_epoch;
  return response;
}

wire::ShareFetchRequest ShareMember::NextFetch(std::int32_t max_wait_ms, std::int32_t partitions) {
  wire::ShareFetchRequest request{.group_id = group_,
                                  .member_id = id_,
                                  .share_session_epoch = session_epoch_++,
                                  .max_wait_ms = max_wait_ms,
                                  .min_bytes = 1,
                                  .max_bytes = 16 * kMiB,
                                  .max_records = 500,
                                  .batch_size = 500};
  request.topics.emplace_back().topic_id = topic_id_;
  for (std::int32_t i = 0; i < partitions; ++i) request.topics[0].partitions.emplace_back().partition_index = i;
  return request;
}

wire::ShareAcknowledgeRequest ShareMember::NextAcknowledge() {
  wire::ShareAcknowledgeRequest request{group_, id_, session_epoch_++};
  request.topics.emplace_back().topic_id = topic_id_;
  return request;
}

ErrorCode ShareMember::Acknowledge(std::int64_t first, std::int64_t last, AcknowledgeType type) {
  wire::ShareAcknowledgeRequest request = NextAcknowledge();
  request.is_renew_ack = type == kRenew;
  request.topics[0].partitions.emplace_back().acknowledgement_batches.push_back({first, last, {type}});
  const wire::ShareAcknowledgeResponse response = client.Call(request, 2);
  return response.error_code != kNone ? response.error_code : response.responses.at(0).partitions.at(0).error_code;
}

}  // namespace lakestream::server::fixture
