#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "meta/metadata_store.h"
#include "objstore/object_store.h"

namespace lakestream {

/// The references (object_names.h) of those `objects` of the compacted root that are segments and must be kept,
/// ascending. A segment is in its log's cleaning record before it exists and never returns to it, so one lookup after
/// the listing decides. If the record is unreadable, or missing although the log is marked as cleaned, all of that
/// log's segments are kept. Makes no call if there is no segment.
Task<Result<std::vector<std::uint64_t>>> FindReferencedSegments(MetadataStore& meta, OpContext context,
                                                                std::span<const ObjectInfo> objects);

}  // namespace lakestream
