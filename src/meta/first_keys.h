#pragma once

#include <string>
#include <vector>

#include "meta/metadata_store.h"

namespace lakestream {

/// Up to `limit` keys of a range; fewer only if it has no more.
Task<Result<std::vector<std::string>>> FirstKeys(MetadataStore& meta, OpContext context, KeyRange range, int limit);

}  // namespace lakestream
