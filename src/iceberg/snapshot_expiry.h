#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "iceberg/format/table_metadata.h"

namespace lakestream::iceberg {

struct ExpiryRules {
  std::optional<std::int64_t> max_age_ms;  ///< From the topic. If the table has an age too, the longer one applies.
  bool adds = true;                        ///< The commit adds a snapshot.
  bool all = false;                        ///< Every snapshot expires that has no tag or branch of its own.
};

/// The IDs of the snapshots that a commit at `now_ms` expires (docs/reference/tables.md).
std::vector<std::int64_t> ExpiredSnapshots(const TableMetadata& metadata, std::int64_t now_ms,
                                           const ExpiryRules& rules);

}  // namespace lakestream::iceberg
