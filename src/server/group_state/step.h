#pragma once

#include <chrono>
#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "base/time.h"
#include "kafka/protocol/error_code.h"
#include "kafka/protocol/messages/join_group.h"
#include "kafka/protocol/messages/sync_group.h"
#include "kafka/protocol/uuid.h"
#include "lakestream/buffer.h"

// The inputs and outputs of the group state machines, which do no I/O and read no clock.

namespace lakestream::server::groups {

namespace wire = kafka::protocol;
using wire::ErrorCode;
using wire::Uuid;

inline constexpr MonotonicTime kNever = MonotonicTime::max();

struct TopicPartition {
  Uuid topic;
  std::int32_t partition = 0;
  friend auto operator<=>(const TopicPartition&, const TopicPartition&) = default;
};

/// Sorted, without duplicates.
using PartitionList = std::vector<TopicPartition>;

struct TopicInfo {
  /// The partition count of a topic that exists but cannot be read.
  static constexpr std::int32_t kUnreadable = -1;

  Uuid id;
  std::int32_t partitions = 0;
  friend bool operator==(const TopicInfo&, const TopicInfo&) = default;
};

/// The topics in memory, as the client of the current request may see them.
class TopicLookup {
 public:
  virtual ~TopicLookup() = default;
  virtual std::optional<TopicInfo> Find(const std::string& name) const = 0;
  /// The sorted names that match the whole of a valid regular expression and that the client may describe.
  virtual std::vector<std::string> Match(const std::string& regex) const = 0;
  /// Changes whenever a topic does.
  virtual std::uint64_t generation() const = 0;
};

struct MemberTiming {
  Duration session_timeout = std::chrono::seconds(45);
  Duration heartbeat_interval = std::chrono::seconds(5);
};

struct GroupConfig {
  Duration initial_rebalance_delay = std::chrono::seconds(3);
  Duration min_session_timeout = std::chrono::seconds(6);
  Duration max_session_timeout = std::chrono::minutes(30);
  MemberTiming consumer;
  MemberTiming share;
  Duration retention = std::chrono::days(7);
  Duration retention_check_interval = std::chrono::minutes(10);
  std::size_t max_size = 10'000;
  std::size_t consumer_max_size = 10'000;
  std::size_t share_max_size = 200;
  std::size_t max_metadata_bytes = 4096;
  std::size_t max_active_groups = 100'000;
  std::size_t memory_bytes = std::size_t{384} << 20U;
  bool upgrade = true;    ///< a classic group with members may become a consumer group
  bool downgrade = true;  ///< and the reverse
};

/// Who a member is, in either protocol.
struct MemberClient {
  std::optional<std::string> instance_id;  ///< set for a static member
  std::string id;
  std::string host;
  std::int64_t started_ms = 0;  ///< when the application began to consume, or 0; not stored
};

/// One of the protocols (for consumers, assignors) that a classic member offers.
struct MemberProtocol {
  std::string name;
  Buffer metadata;
  friend bool operator==(const MemberProtocol&, const MemberProtocol&) = default;
};

struct JoinParams {
  std::string member_id;
  std::string new_member_id;  ///< used if `member_id` is empty
  MemberClient client;
  std::int32_t session_timeout_ms = 0;
  std::int32_t rebalance_timeout_ms = 0;
  std::string protocol_type;
  std::vector<MemberProtocol> protocols;
  bool require_member_id = false;    ///< JoinGroup v4 and later
  bool can_skip_assignment = false;  ///< JoinGroup v9 and later
};

/// Who a request claims to come from.
struct MemberRef {
  std::string member_id;
  std::optional<std::string> instance_id;
  std::int32_t epoch = -1;  ///< the generation or the member epoch
};

/// Identifies a request that waits for its response. Zero is none.
using Ticket = std::uint64_t;
using Outcome = std::variant<ErrorCode, wire::JoinGroupResponse, wire::SyncGroupResponse>;

/// One request or timer event.
struct Step {
  const GroupConfig& config;
  MonotonicTime now;
  std::int64_t wall_ms = 0;
  Ticket ticket = 0;
  /// From the group's configs, which only a heartbeat reads.
  std::optional<MemberTiming> timing = std::nullopt;

  /// The membership has changed and must be stored.
  bool changed = false;
  int rebalances = 0;
  /// Responses to this request or earlier ones. They are sent once the changes so far are durable.
  std::vector<std::pair<Ticket, Outcome>> replies = {};

  MonotonicTime After(std::int32_t millis) const { return now + std::chrono::milliseconds(millis); }
  void Reply(Outcome outcome) { replies.emplace_back(ticket, std::move(outcome)); }
  /// Responds to a parked request, if there is one, and clears it.
  void Complete(Ticket& parked, Outcome outcome) {
    if (parked != 0) replies.emplace_back(std::exchange(parked, 0), std::move(outcome));
  }
};

inline wire::JoinGroupResponse JoinError(ErrorCode error, const std::string& member_id) {
  wire::JoinGroupResponse response;
  response.error_code = error;
  response.member_id = member_id;
  return response;
}

/// The member of a map by member ID that has this instance ID, or the end.
template <class Members>
auto FindInstance(Members& members, const std::string& instance_id) {
  auto it = members.begin();
  while (it != members.end() && it->second.client.instance_id != instance_id) ++it;
  return it;
}

/// Checks that the member exists and, if an instance ID is given, still holds it.
template <class Members>
ErrorCode CheckMember(const Members& members, const std::string& member_id,
                      const std::optional<std::string>& instance_id) {
  const auto it = members.find(member_id);
  if (it != members.end() && (!instance_id || it->second.client.instance_id == instance_id)) return ErrorCode::kNone;
  if (instance_id && FindInstance(members, *instance_id) != members.end()) return ErrorCode::kFencedInstanceId;
  return ErrorCode::kUnknownMemberId;
}

/// Finds the member that a LeaveGroup request removes. Administrators name a static member by its instance ID alone.
template <class Members>
ErrorCode FindLeaving(Members& members, const MemberRef& who, typename Members::iterator& found) {
  if (who.member_id.empty() && who.instance_id) {
    found = FindInstance(members, *who.instance_id);
    return found == members.end() ? ErrorCode::kUnknownMemberId : ErrorCode::kNone;
  }
  found = members.find(who.member_id);
  return CheckMember(members, who.member_id, who.instance_id);
}

/// The metadata for the protocol of this name, or null.
inline const Buffer* FindProtocol(const std::vector<MemberProtocol>& protocols, const std::string& name) {
  for (const MemberProtocol& protocol : protocols) {
    if (protocol.name == name) return &protocol.metadata;
  }
  return nullptr;
}

}  // namespace lakestream::server::groups
