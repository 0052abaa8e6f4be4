#pragma once

#include "format/index_key.h"
#include "format/log_records.h"
#include "meta/metadata_store.h"

namespace lakestream {

inline KeyRange InAllShards(const KeyBounds& keys) { return {std::nullopt, keys.first, keys.end}; }

/// The index records of a log that end at `min_end` or later.
inline KeyRange IndexRangeOf(LogId log, Offset min_end = Offset(0)) {
  return {Partition::OfLog(log), IndexKeyFloorOf(log, min_end), LastIndexKey(log)};
}

}  // namespace lakestream
