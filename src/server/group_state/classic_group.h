#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/group_state/step.h"

namespace lakestream::server::groups {

/// The values are stored.
enum class ClassicPhase : std::uint8_t { kEmpty = 0, kPreparingRebalance = 1, kCompletingRebalance = 2, kStable = 3 };

struct ClassicMember {
  MemberClient client;
  std::int32_t session_timeout_ms = 0;
  std::int32_t rebalance_timeout_ms = 0;
  std::vector<MemberProtocol> protocols;
  Buffer assignment;

  // Not stored.
  MonotonicTime expires = kNever;
  Ticket parked_join = 0;
  Ticket parked_sync = 0;
  bool is_new = false;  ///< not yet part of a generation
  bool owes_sync = false;
};

struct ClassicState {
  ClassicPhase phase = ClassicPhase::kEmpty;
  std::int32_t generation = 0;
  std::string protocol_type;  ///< empty for a group that only commits offsets
  std::optional<std::string> protocol_name;
  std::string leader;
  std::map<std::string, ClassicMember> members;
};

/// The state machine of the JoinGroup and SyncGroup protocol, in which a member computes the assignment.
class ClassicGroup {
 public:
  ClassicGroup() = default;
  explicit ClassicGroup(ClassicState state) : state_(std::move(state)) {}

  /// Starts the timers of a group that was loaded or converted.
  void Resume(Step& step);
  /// Join and Sync respond to `step.ticket` exactly once, in this step or a later one.
  void Join(Step& step, const JoinParams& join);
  void Sync(Step& step, const wire::SyncGroupRequest& request);
  ErrorCode Heartbeat(Step& step, const MemberRef& from);
  /// An empty member ID removes the static member with that instance ID.
  ErrorCode Leave(Step& step, const MemberRef& who);
  ErrorCode CheckCommit(Step& step, const MemberRef& from);
  void PrepareRebalance(Step& step);
  /// Tells every parked request to join again.
  void AbortParked(Step& step);

  void Tick(Step& step);
  MonotonicTime NextDeadline() const;

  const ClassicState& state() const { return state_; }
  std::size_t pending_members() const { return pending_.size(); }
  std::string_view StateName() const;
  /// Nothing if the members' metadata is not that of consumers.
  std::optional<std::set<std::string>> SubscribedTopics() const;

 private:
  using Members = std::map<std::string, ClassicMember>;

  bool HasRoomFor(const Step& step, const JoinParams& join) const;
  bool Supports(const JoinParams& join) const;
  bool SupportedByAll(const std::string& protocol) const;
  std::string SelectProtocol() const;
  void AddMember(Step& step, const std::string& member_id, const JoinParams& join);
  void Rejoin(Step& step, Members::iterator it, const JoinParams& join);
  void ReplaceStatic(Step& step, Members::iterator old, const JoinParams& join);
  void Remove(Step& step, Members::iterator it);
  /// Starts a rebalance unless one is being prepared, and completes its join phase if it can.
  void Rebalance(Step& step);
  void MaybeCompleteJoin(Step& step);
  void CompleteJoin(Step& step);
  std::int32_t RebalanceTimeoutMs() const;
  wire::JoinGroupResponse JoinResponse(const std::string& member_id) const;
  wire::SyncGroupResponse SyncResponse(const ClassicMember& member) const;

  ClassicState state_;
  /// Member IDs that were handed out but have not joined yet, with their expiry.
  std::map<std::string, MonotonicTime> pending_;
  /// When members that have not joined (or, after the join phase, not synced) are removed.
  MonotonicTime phase_deadline_ = kNever;
  /// Set while the first rebalance of an empty group waits for more members.
  MonotonicTime initial_delay_ = kNever;
};

}  // namespace lakestream::server::groups
