#pragma once

#include <cstdint>
#include <vector>

#include "iceberg/live_rows.h"

// The position deletes of upsert tables (ADR 62). Everything here blocks, and requires a table that exists.

namespace lakestream::iceberg {

/// A table's delete files are merged once a partition has this many.
inline constexpr std::size_t kDeleteFilesPerMerge = 10;

struct DeletedRows {
  const ManifestEntry* file = nullptr;
  const OffsetSet* positions = nullptr;
};

/// Writes them for the table's next commit, in the partitions of their data files. `since_ms`: none was deleted
/// earlier.
Result<std::vector<ManifestEntry>> WriteDeleteFiles(const Table& table, std::vector<DeletedRows> rows,
                                                    std::int64_t since_ms);

/// Completes a draft of an upsert table that removes or renames data files, so that each position delete belongs to a
/// row, once. Engines count rows on that assumption. It also merges delete files. Does nothing to other tables, or
/// beside equality deletes. `loaded`: the deletes of the current snapshot, or null.
Status AlignDeletes(const Table& table, SnapshotDraft& draft, const LiveRows* loaded = nullptr);

}  // namespace lakestream::iceberg
