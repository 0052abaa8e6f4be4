#pragma once

#include <cstdint>
#include <vector>

#include "iceberg/table_metadata.h"

namespace lakestream::iceberg {

/// The IDs of the snapshots that a commit at `now_ms` expires when it adds one (docs/reference/tables.md). With `all`,
/// every snapshot that has no tag or branch of its own.
std::vector<std::int64_t> ExpiredSnapshots(const TableMetadata& metadata, std::int64_t now_ms, bool all);

}  // namespace lakestream::iceberg
