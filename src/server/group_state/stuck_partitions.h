#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "meta/metadata_store.h"

// The records in which coordinators report stuck consumers (docs/adr/0077-lag-and-stuck-consumers.md).

namespace lakestream::server::groups {

struct StuckPartition {
  std::string group;  ///< as in the metrics
  std::string topic;
  std::int32_t partition = 0;
  std::int64_t offset = 0;  ///< -1 if there is none
  std::int64_t since_ms = 0;
  bool certain = true;  ///< otherwise the group's pace is unknown, so it may only commit rarely
  friend bool operator==(const StuckPartition&, const StuckPartition&) = default;
};

/// By the group's digest and the partition's log.
using StuckPartitions = std::map<std::pair<std::string, LogId>, StuckPartition>;

/// Of each gateway's ephemeral record.
Partition StuckReportPartition();
std::string StuckReportKey(std::int32_t node_id);
Buffer EncodeStuckReport(const StuckPartitions& stuck);
/// What all live gateways report. Errors: corrupt, and the store's.
Task<Result<StuckPartitions>> ReadStuckPartitions(MetadataStore& metadata, OpContext context);

}  // namespace lakestream::server::groups
