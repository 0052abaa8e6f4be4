#pragma once

#include <compare>
#include <map>
#include <set>
#include <string>

#include "mirror/client.h"

// Reads and changes groups through Kafka's protocol.

namespace lakestream::mirror {

struct GroupName {
  std::string id;
  bool share = false;
  friend auto operator<=>(const GroupName&, const GroupName&) = default;
};

struct GroupOffset {
  std::int64_t offset = 0;
  std::string metadata;
  friend bool operator==(const GroupOffset&, const GroupOffset&) = default;
};

/// By topic and partition.
using GroupOffsets = std::map<std::string, std::map<std::int32_t, GroupOffset>>;

/// The coordinators of a cluster's groups.
struct Coordinators {
  Client& client;
  std::string permit = {};  ///< for a gateway: the client ID that names a permit (format/mirror_permit.h)
};

/// With `stable`, an offset that an open transaction may change is -1. So is a share group's start offset that
/// is listed without a value.
Task<Result<GroupOffsets>> ReadOffsets(const Coordinators& at, OpContext context, GroupName group, bool stable);
/// Errors also: precondition_failed, if the group has members.
Task<Status> WriteOffsets(const Coordinators& at, OpContext context, GroupName group, GroupOffsets offsets);
/// A share group loses those of the whole topics.
Task<Status> DeleteOffsets(const Coordinators& at, OpContext context, GroupName group, GroupOffsets offsets);

/// Those for share groups that are set on this group.
Task<Result<Properties>> ReadShareConfigs(Client& client, OpContext context, std::string group);
/// An empty value removes its config. Errors also: invalid_argument.
Task<Status> WriteShareConfigs(Client& client, OpContext context, std::string group, Properties configs);

struct SourceGroup {
  GroupOffsets offsets;
  /// Start offsets without a value. Kafka reports no error if it cannot read them, so they may exist.
  GroupOffsets unknown;
  Properties configs;
  bool active = false;
  Status problem;
};
using SourceGroups = std::map<GroupName, SourceGroup>;

struct GroupSurvey {
  SourceGroups groups;
  Status incomplete;  ///< an error if the source is known to have left groups or offsets out
};

/// The groups that the source lists, also share groups that have only configs. A listing omits groups without an error,
/// so this also asks the coordinator of each group in `known`.
Task<Result<GroupSurvey>> ReadGroups(Client& source, OpContext context, bool stable, std::set<GroupName> known);

}  // namespace lakestream::mirror
