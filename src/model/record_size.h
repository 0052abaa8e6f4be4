#pragma once

#include <algorithm>
#include <cstdint>

#include "lakestream/types.h"

namespace lakestream::model {

/// Estimates a record's bytes in a log that has `cumulative_size` up to `end`, of which `recent_size` are from
/// `recent_from` on. Offsets without a record, such as those below the start of a mirror, lower an average. So it takes
/// the larger of the two.
inline double EstimateRecordBytes(Offset recent_from, Offset end, std::int64_t recent_size,
                                  std::int64_t cumulative_size) {
  const auto average = [](std::int64_t bytes, std::int64_t offsets) {
    return offsets > 0 ? static_cast<double>(bytes) / static_cast<double>(offsets) : 0;
  };
  return std::max(average(recent_size, end - recent_from), average(cumulative_size, end.value()));
}

}  // namespace lakestream::model
