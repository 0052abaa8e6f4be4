#pragma once

#include <cstddef>

#include "server/group_state/group.h"

namespace lakestream::server::groups {

/// The memory of a group, apart from its offsets. Takes time in proportion to its members and subscriptions.
std::size_t MembershipBytes(const Group& group);

// About how much a request would add to a group; zero if it only repeats or replaces what is there. Assignments that
// the coordinator computes are not foreseen.
std::size_t GrowthOf(const Group& group, const JoinParams& join);
std::size_t GrowthOf(const Group& group, const wire::SyncGroupRequest& request);
std::size_t GrowthOf(const Group& group, const wire::ConsumerGroupHeartbeatRequest& request);
std::size_t GrowthOf(const Group& group, const wire::ShareGroupHeartbeatRequest& request);
std::size_t GrowthOf(const Group& group, const Group::Commits& commits);

}  // namespace lakestream::server::groups
