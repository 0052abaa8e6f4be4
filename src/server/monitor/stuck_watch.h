#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>

#include "server/core/service.h"
#include "server/group_state/lag_ages.h"
#include "server/group_state/stuck_partitions.h"
#include "server/groups/group_offsets.h"
#include "server/topics/topic_cache.h"

namespace lakestream::server {

/// A group's progress in one partition.
struct SurveyedPosition {
  TopicPtr topic;
  std::int32_t partition = 0;
  LogId log;
  groups::GroupProgress progress = {};
  std::optional<std::int64_t> commit_ms = std::nullopt;  ///< a share group stores none
};

/// Follows this gateway's groups from survey to survey, and reports their stuck partitions in the metadata store, where
/// the command and every console read them (docs/adr/0077-lag-and-stuck-consumers.md). Thread safety: none.
class StuckWatch {
 public:
  using Topics = std::set<kafka::protocol::Uuid>;

  explicit StuckWatch(GatewayContext& gateway) : gateway_(gateway) {}

  /// Starts a survey. The last one may have failed.
  void Begin(const groups::LagAges& ages, std::int64_t now_ms);
  /// Returns the topics in which the group should make progress. `label` is its name in the report.
  Topics Follow(const GroupOffsets& group, const std::string& label);
  /// Requires: the position's topic is one of those.
  void Observe(const GroupOffsets& group, const SurveyedPosition& position, const std::optional<PartitionRange>& range);
  /// Ends a complete survey, and forgets what it has not observed.
  Task<groups::StuckPartitions> Finish(OpContext op);
  bool idle() const { return groups_.empty() && report_key_.empty(); }

 private:
  struct WatchedPartition {
    std::int64_t offset = 0;                              ///< -1 if there is none
    std::int64_t moved_ms = 0;                            ///< when `offset` was first committed
    std::int64_t waiting_ms = 0;                          ///< since when progress is due
    Offset due = Offset(0);                               ///< without an offset, earlier records may have been skipped
    std::optional<std::int64_t> usual_ms = std::nullopt;  ///< between two advances
    bool only_gaps = false;                               ///< its lag had no record when it was last measured
    bool seen = true;
  };
  struct Suspect {
    TopicPtr topic;
    std::int32_t partition = 0;
    LogId log;
    groups::LagAge age = {};
  };
  struct WatchedGroup {
    std::string label;
    Topics topics;
    std::unordered_map<LogId, WatchedPartition> partitions;
    std::deque<Suspect> suspects;
    std::optional<std::int64_t> usual_ms;  ///< of its slowest partition
    std::int64_t changed_ms = 0;
    std::int64_t unsettled_ms = 0;  ///< from here to `changed_ms`, members came and went, and nothing advanced
    bool has_members = false;
    bool rebalanced = false;  ///< since the last survey, or just before it
    bool restarts = false;    ///< its members keep leaving and joining
    bool recalled = false;    ///< its stored pace has been read
  };

  void Judge(const std::string& digest, WatchedGroup& group, groups::StuckPartitions& stuck) const;
  /// Takes the paces that are unknown here from the stored record, and returns that with the known ones.
  std::string ExchangePaces(std::string_view stored);
  Task<Status> Publish(OpContext op, const groups::StuckPartitions& stuck);

  GatewayContext& gateway_;
  std::optional<groups::LagAges> ages_;
  std::int64_t now_ms_ = 0;
  std::map<std::string, WatchedGroup> groups_;  ///< by digest
  std::size_t watched_ = 0;
  MonotonicTime next_exchange_;
  groups::StuckPartitions published_;
  std::string report_key_;                    ///< set while the record may exist
  std::shared_ptr<MetadataSession> session_;  ///< set once it is known to hold `published_`
};

}  // namespace lakestream::server
