#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/testing/client.h"

// Members of the three kinds of group. Each remembers what the protocol requires, and sends nothing by itself.

namespace lakestream::server::fixture {

struct ClassicMember {
  /// From version 4 on, the first call only gets a member ID.
  ErrorCode Join(std::int16_t version = 3);
  /// As the leader, which gives itself an assignment of this many zeros.
  ErrorCode Sync(std::size_t assignment_bytes = 0);
  ErrorCode Heartbeat();
  ErrorCode Commit(const Offsets& offsets);

  Client client;
  std::string group = "g";
  std::size_t user_data_bytes = 0;  ///< in its subscription to the topic "t"
  std::int32_t session_ms = 300'000;
  std::string id{};
  std::int32_t generation = -1;
};

/// A member of the consumer protocol. It owns what it was last assigned.
struct ConsumerMember {
  /// Joins if `epoch` is 0, and leaves if it is -1.
  wire::ConsumerGroupHeartbeatResponse Heartbeat();

  Client client;
  std::string id = "m";
  std::string group = "g";
  Strings topics = {"t"};
  std::int32_t epoch = 0;
  std::vector<wire::ConsumerGroupHeartbeatRequest::TopicPartitions> owned{};
};

/// Names that take about 1 MiB in a subscription.
Strings ManyTopicNames();

enum AcknowledgeType : std::int8_t { kAccept = 1, kRelease, kReject, kRenew };

/// The offsets and delivery counts that were acquired in the first partition, as in "0-1:2 5:1". Requires no error.
std::string Acquired(const wire::ShareFetchResponse& response);

/// A member of a share group, with its session for the first partitions of one topic.
class ShareMember {
 public:
  /// Joins the group.
  ShareMember(Client connection, std::string id, std::string group = "g", std::string topic = "t");

  wire::ShareGroupHeartbeatResponse Heartbeat();
  // These two return the session's next request, which the caller must send.
  wire::ShareFetchRequest NextFetch(std::int32_t max_wait_ms = 0, std::int32_t partitions = 1);
  wire::ShareAcknowledgeRequest NextAcknowledge();
  /// Fetches once, and returns what Acquired does.
  std::string Poll(std::int32_t max_wait_ms = 0) { return Acquired(client.Call(NextFetch(max_wait_ms), 2)); }
  /// Returns the error of the request, or else of the partition.
  ErrorCode Acknowledge(std::int64_t first, std::int64_t last, AcknowledgeType type);

  Client client;

 private:
  std::string id_;
  std::string group_;
  std::string topic_;
  wire::Uuid topic_id_;
  std::int32_t member_epoch_ = 0;
  std::int32_t session_epoch_ = 0;
};

}  // namespace lakestream::server::fixture
