#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "base/time.h"

namespace lakestream::server::shares {

/// What a share session can still read of one partition.
struct ShareBacklog {
  std::int64_t records = 0;                    ///< positive
  std::optional<Duration> age = std::nullopt;  ///< of the records of its last turn, if it has had one
  Duration waited = {};                        ///< since that turn
};

/// Divides the records that a ShareFetch wants among the partitions, which are in the order of their turns. Returns the
/// shares of those whose turn comes in this request, which are at least the first. Requires: a positive demand.
///
/// Each turn advances a partition by about the same span of time, so that busy and quiet ones need the same objects.
std::vector<std::int64_t> DivideDemand(std::span<const ShareBacklog> backlogs, std::int64_t demand);

}  // namespace lakestream::server::shares
