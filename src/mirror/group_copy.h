#pragma once

#include <functional>
#include <set>
#include <string>
#include <vector>

#include "mirror/destination.h"
#include "mirror/group_client.h"

namespace lakestream::mirror {

struct GroupReport {
  std::vector<std::string> copied;
  std::vector<std::string> kept;  ///< they have committed here
  std::vector<std::string> warnings;
};

/// Gives the groups here the source's offsets in some mirrors, through a gateway. It records what it commits, and so
/// recognizes a group that has committed here. Such a group only gets the offsets that it lacks.
struct GroupCopy {
  /// Changes no group that is not in `groups`. A group that fails does not stop the others.
  /// Requires: the caller holds the claims of the mirrors.
  Task<Result<GroupReport>> Run(OpContext context, SourceGroups groups) const;

  Destination here;
  Client& gateway;
  std::vector<StreamMetadata> mirrors = {};
  /// Logs whose source may have replaced records. An offset from its new history would skip ours, so none advances.
  std::set<LogId> unconfirmed = {};
  /// Also deletes the copies of offsets that their coordinator at the source no longer has.
  bool last = false;
  /// Also commits unchanged offsets, so that they do not expire here, and forgets groups that neither side has.
  bool thorough = false;
  std::function<bool()> interrupted = [] { return false; };
};

/// The records of what was committed in a mirror.
KeyRange CopiedOffsetsRange(const StreamMetadata& stream);
/// The groups that have such a record.
Task<Result<std::set<GroupName>>> CopiedGroups(MetadataStore& meta, OpContext context,
                                               const std::vector<StreamMetadata>& mirrors);

}  // namespace lakestream::mirror
