#pragma once

#include <cstdint>
#include <unordered_map>
#include <vector>

#include "export/table/row_keys.h"
#include "iceberg/table.h"
#include "topic/cleaning/sip_hash.h"

// The rows of an upsert table, whose identity is their partition and key (ADR 62). Everything here blocks.

namespace lakestream::iceberg {

/// The keys of one commit. Not thread-safe.
class UpsertBatch {
 public:
  explicit UpsertBatch(Random& random) : secret_{random.Next(), random.Next()} {}

  /// Returns the block without tombstones, and without rows that a later one of it replaces.
  Result<RowBlock> Add(const RowBlock& block);
  bool full() const;

  /// Scans the keys of the table and of its `added` files, and writes deletes for the rows that this batch replaces.
  /// They are valid only on top of the table's present version. Errors: those of LiveRows, with the file.
  Result<std::vector<ManifestEntry>> DeleteReplacedRows(const Table& table,
                                                        const std::vector<ManifestEntry>& added) const;

 private:
  struct FirstWord {
    std::size_t operator()(const Hash128& hash) const noexcept { return hash[0]; }
  };

  const Hash128 secret_;
  std::unordered_map<Hash128, std::int64_t, FirstWord> last_offsets_;
};

/// The number of live rows that have the identity of another. Errors: those of LiveRows.
Result<std::int64_t> CountRepeatedKeys(const Table& table);

}  // namespace lakestream::iceberg
