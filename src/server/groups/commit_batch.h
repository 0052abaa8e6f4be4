#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/groups/commit_rules.h"
#include "server/groups/coordinator.h"

namespace lakestream::server::groups {

/// Applies StartOfClient to a request for a group, and remembers the result for the connection's later requests.
std::int64_t NoteClientStart(Coordinator& coordinator, const RequestContext& context, const std::string& group_id,
                             std::string_view member_id, bool opening = false);

/// The offsets of one OffsetCommit or TxnOffsetCommit. A consumer may commit a position from before a restore or a
/// re-creation, and not every client that continues from there validates it. So such a position is lowered here.
class CommitBatch {
 public:
  /// The arguments outlive this.
  CommitBatch(Coordinator& coordinator, const RequestContext& context, const std::string& group_id,
              const std::string& member_id);

  /// `position` has the client's leader epoch. Requires: the topic has the partition.
  void Add(const TopicPtr& topic, std::int32_t partition, CommittedOffset position);
  /// Reads nothing unless an offset lies beyond the end of its epoch. After an error, nothing must be committed.
  Task<ErrorCode> LowerOldPositions();
  Group::Commits& commits() { return commits_; }
  /// Call it once the group has accepted the commits.
  void ReportLowered() const;

 private:
  struct Suspect {
    TopicPtr topic;
    std::int32_t partition = 0;
    std::int32_t epoch = 0;
    std::size_t index = 0;  ///< in commits_
    DivergingCommit facts = {};
    std::int64_t result = 0;
  };

  void ReadGroup(const Group& group);
  std::size_t KeyOf(const Suspect& suspect) const;

  Coordinator& coordinator_;
  const RequestContext& context_;
  const std::string& group_id_;
  const std::string& member_id_;
  std::int64_t started_ms_;
  Group::Commits commits_;
  std::vector<Suspect> suspects_;
};

}  // namespace lakestream::server::groups
