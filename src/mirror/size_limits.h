#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "mirror/destination.h"

// A copy can be larger than its source: it has fillers, and its batches may have been split or converted. Kafka also
// keeps more than its limit, since it deletes whole segments.

namespace lakestream::mirror {

/// A limit of retention that would at once delete copied records.
struct OutgrownLimit {
  std::string topic;
  std::string config;
  std::int64_t value = 0;
  /// The largest partition plus `value`, because the source may have had almost that much room left for new records.
  std::int64_t raised = 0;
};

/// `promoted` has the properties that the mirror is about to get. Requires: nothing appends to it.
Task<Result<std::vector<OutgrownLimit>>> FindOutgrownLimits(Destination here, OpContext context,
                                                            const StreamMetadata& mirror, const Properties& promoted);

}  // namespace lakestream::mirror
