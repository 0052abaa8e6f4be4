#pragma once

#include "lakestream/task.h"
#include "runtime/runtime.h"

namespace lakestream {
class MetadataStore;
}

namespace lakestream::server::groups {

/// Whether any group has committed offsets, as far as the store responds. It costs one scan for each slot.
Task<bool> AnyStoredOffsets(Runtime& runtime, MetadataStore& metadata, OpContext context);

}  // namespace lakestream::server::groups
