#pragma once

#include <cstdint>

#include "iceberg/table.h"

namespace lakestream::iceberg {

/// Replaces our open manifests by one for each spec, and merges their small files. In an upsert table it also rewrites
/// the files with many or old deleted rows. Without `thorough`, it waits until the manifests are many. Returns true if
/// more is due. Blocks. Requires: the table exists.
Result<bool> MergeManifests(Table& table, std::int64_t file_bytes, bool thorough);

}  // namespace lakestream::iceberg
