#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "cli/environment.h"
#include "server/core/settings.h"
#include "server/group_state/group_partitions.h"
#include "server/group_state/group_store.h"

namespace lakestream {

using server::groups::GroupPartition;
using server::groups::GroupPartitions;

/// Reads groups, and the ranges of their topics, from the stores. The calls block.
class GroupReader {
 public:
  using Ranges = std::vector<std::optional<PartitionRange>>;
  struct TopicLogs {
    server::groups::Uuid id;
    std::vector<LogId> logs;
    Ranges ranges;
    bool fillers = false;
  };

  GroupReader(Environment& environment, Deployment& deployment);

  /// Call it before any call that concerns partitions.
  Status LoadTopicNames();
  /// Empty if there is no such topic.
  Result<const TopicLogs*> Logs(const std::string& name);
  Result<std::vector<std::string>> Ids() const;
  Result<server::groups::Group> Load(const std::string& id) const;
  Result<GroupPartitions> Partitions(const std::string& id, const server::groups::Group& group);
  /// Adds each partition's lag as time, and whether it is stuck.
  Status MeasureWaits(const std::string& id, GroupPartitions& partitions, std::size_t max_reads);
  Result<server::groups::LagCauses> Causes(const std::string& id, const GroupPartitions& partitions);
  /// Frees the records that a deleted share group has in its partitions.
  Status FreeShares(const std::string& id, const server::groups::ShareTopics& topics, MetadataStore& metadata);

 private:
  OpContext Call() const;
  Status AddShares(const std::string& id, const server::groups::Group& group, GroupPartitions& result);
  Result<Ranges> ReadRanges(const std::vector<LogId>& logs) const;

  Environment& environment_;
  MetadataStore& metadata_;
  const TopicReader topics_;
  server::groups::GroupStore store_;
  const server::Settings defaults_;  // no setting affects the configs that decide the lag
  server::groups::GroupConfigs configs_{environment_.runtime(), metadata_, defaults_};
  server::groups::GroupReadAccount unlimited_;
  server::groups::AppendTimes append_times_;
  MonotonicTime ages_deadline_;  // for all groups together
  std::optional<server::groups::StuckPartitions> stuck_;
  std::map<std::string, std::string> names_;  // by topic ID
  std::map<std::string, TopicLogs> ends_;     // by topic; without logs until read
};

}  // namespace lakestream
