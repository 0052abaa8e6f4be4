#pragma once

#include <cstdint>
#include <vector>

#include "iceberg/live_rows.h"

// The position deletes of upsert tables (ADR 62). Everything here blocks, and requires a table that exists.

namespace lakestream::iceberg {

/// A table's delete files are merged once they have this many manifests.
inline constexpr std::size_t kDeleteManifestsPerMerge = 10;

struct DeletedRows {
  const ManifestEntry* file = nullptr;
  const OffsetSet* positions = nullptr;
  std::int64_t since_ms = 0;  ///< None was deleted earlier.
};

/// Writes them for the table's next commit. Each delete file is for one data file, and is in its partition.
Result<std::vector<ManifestEntry>> WriteDeleteFiles(const Table& table, const std::vector<DeletedRows>& rows);

/// Completes a draft of an upsert table that removes or renames data files, so that each position delete belongs to a
/// row, once. Engines count rows on that assumption. It also merges delete files, and splits those that are for
/// several data files. Does nothing to other tables, or beside equality deletes.
/// `loaded`: the deletes of the current snapshot, or null.
Status AlignDeletes(const Table& table, SnapshotDraft& draft, const LiveRows* loaded = nullptr);

}  // namespace lakestream::iceberg
