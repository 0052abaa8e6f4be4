#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "kafka/protocol/messages/consumer_group_heartbeat.h"
#include "server/group_state/classic_group.h"
#include "server/group_state/consumer_protocol.h"
#include "server/group_state/step.h"

namespace lakestream::server::groups {

inline constexpr std::int32_t kLeaveEpoch = -1;
/// A static member that is restarting: it keeps its partitions until its session expires.
inline constexpr std::int32_t kStaticLeaveEpoch = -2;

/// Partitions, each with the member epoch at which it was assigned.
using HeldPartitions = std::map<TopicPartition, std::int32_t>;

struct ConsumerMember {
  MemberClient client;
  std::optional<std::string> rack;
  std::int32_t epoch = 0;
  std::int32_t previous_epoch = 0;  ///< accepted too, since the response with `epoch` may have been lost
  std::int32_t rebalance_timeout_ms = 0;
  std::vector<std::string> topics;  ///< sorted
  std::string regex;                ///< empty for none
  std::optional<std::string> assignor;
  PartitionList target;
  HeldPartitions assigned;
  HeldPartitions revoking;  ///< no other member gets these until this one has released them
  /// Only members that use the classic protocol have these.
  std::vector<MemberProtocol> classic_protocols;
  std::int32_t classic_session_timeout_ms = 0;

  // Not stored.
  MonotonicTime expires = kNever;
  MonotonicTime rebalance_deadline = kNever;  ///< to revoke; for a classic member, to join or sync

  bool classic() const { return !classic_protocols.empty(); }
};

struct ConsumerState {
  std::int32_t epoch = 0;             ///< increases when members, subscriptions or topics change
  std::int32_t assignment_epoch = 0;  ///< the epoch for which the members' targets were computed
  std::map<std::string, ConsumerMember> members;
  std::map<std::string, TopicInfo> topics;                  ///< the subscribed topics that exist
  std::map<std::string, std::vector<std::string>> regexes;  ///< the topics that each matches
};

/// The state machine of the consumer protocol (KIP-848): the coordinator computes a target assignment, and each member
/// moves toward it with its heartbeats. A partition is never held by two members.
class ConsumerGroup {
 public:
  ConsumerGroup() = default;
  explicit ConsumerGroup(ConsumerState state) : state_(std::move(state)) {}

  /// Starts the timers of a group that was loaded or converted.
  void Resume(Step& step);
  /// Requires: the request's fields are valid, and its member ID is not empty.
  wire::ConsumerGroupHeartbeatResponse Heartbeat(Step& step, const wire::ConsumerGroupHeartbeatRequest& request,
                                                 const MemberClient& client, const TopicLookup& lookup);
  ErrorCode CheckCommit(const MemberRef& from, bool knows_epochs, const PartitionList& partitions) const;
  ErrorCode CheckFetch(const MemberRef& from) const;

  void Tick(Step& step);
  MonotonicTime NextDeadline() const;

  const ConsumerState& state() const { return state_; }
  std::string_view StateName() const;
  /// The assignor that most members ask for.
  std::string Assignor() const;
  std::set<std::string> SubscribedTopics() const;
  /// The member's assigned partitions of subscribed topics.
  PartitionsByName AssignedByName(const ConsumerMember& member) const;

  // Members of both protocols share a group during a rolling upgrade or downgrade (migration.cc).

  /// Nothing if the group's members are not plain consumers.
  static std::optional<ConsumerState> Upgrade(const ClassicState& classic, const TopicLookup& lookup);
  /// Nothing unless all members are classic and have their target.
  std::optional<ClassicState> Downgrade() const;
  wire::JoinGroupResponse ClassicJoin(Step& step, const JoinParams& join, const TopicLookup& lookup);
  Outcome ClassicSync(Step& step, const wire::SyncGroupRequest& request);
  ErrorCode ClassicHeartbeat(Step& step, const MemberRef& from, const TopicLookup& lookup);
  ErrorCode Leave(Step& step, const MemberRef& who);

 private:
  using Members = std::map<std::string, ConsumerMember>;
  struct Resolved {
    std::uint64_t generation = 0;
    MonotonicTime at;
  };

  static void Touch(const Step& step, ConsumerMember& member);
  /// Finds, adds or replaces the member of a joining client.
  ErrorCode Admit(Step& step, const std::string& member_id, const MemberClient& client, bool classic);
  void ApplyFields(Step& step, ConsumerMember& member, const wire::ConsumerGroupHeartbeatRequest& request);
  void Remove(Step& step, Members::iterator it);
  void NextEpoch(Step& step);
  /// Follows changes of the topics, and computes the target assignment if it is out of date.
  void UpdateTarget(Step& step, const ConsumerMember& sender, const TopicLookup& lookup);
  void ResolveRegex(Step& step, const std::string& regex, const TopicLookup& lookup);
  void Assign();
  /// Moves the member toward its target. `owned` is what it reports, if it does. Returns whether `assigned` changed.
  bool Reconcile(Step& step, ConsumerMember& member, const std::optional<PartitionList>& owned);
  void Release(HeldPartitions& partitions);
  bool Reconciled(const ConsumerMember& member) const;
  ErrorCode CheckClassic(const MemberRef& from) const;

  ConsumerState state_;
  std::set<TopicPartition> held_;  ///< assigned to or being revoked from some member
  std::optional<std::uint64_t> topics_generation_;
  std::map<std::string, Resolved> resolved_;  ///< by regular expression
};

}  // namespace lakestream::server::groups
