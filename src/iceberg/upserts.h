#pragma once

#include <cstdint>
#include <map>
#include <unordered_map>
#include <utility>
#include <vector>

#include "export/export_target.h"
#include "export/table/row_keys.h"
#include "iceberg/table.h"
#include "log/cursor/offset_set.h"
#include "topic/cleaning/sip_hash.h"

// The rows of an upsert table, whose identity is their partition and key (ADR 62). Everything here blocks.

namespace lakestream::iceberg {

/// The keys of one commit. Not thread-safe.
class UpsertBatch {
 public:
  UpsertBatch(Random& random, ValueFormat format) : secret_{random.Next(), random.Next()}, format_(format) {}

  /// Returns the block without tombstones and unapplied events, and without rows that a later one of it replaces.
  Result<RowBlock> Add(const RowBlock& block);
  bool full() const;

  /// Scans the keys of the table and of its `added` files for the rows that this batch replaces.
  /// Errors: those of LiveRows, with the file.
  Status FindReplacedRows(const Table& table, const std::vector<ManifestEntry>& added);
  /// Complete after that scan.
  const KeyFindings& findings() const { return findings_; }
  /// Writes deletes for those rows. They are valid only on top of the version that was scanned.
  Result<std::vector<ManifestEntry>> DeleteReplacedRows(const Table& table) const;

 private:
  struct FirstWord {
    std::size_t operator()(const Hash128& hash) const noexcept { return hash[0]; }
  };

  struct LastRecord {
    int partition = 0;
    std::int64_t offset = 0;
  };

  /// Whether the batch has a later record for a live row, whose key has this hash. Notes if the key has moved.
  bool Replaces(const Hash128& hash, const RowKey& row);

  const Hash128 secret_;
  const ValueFormat format_;
  std::unordered_map<Hash128, LastRecord, FirstWord> last_records_;  // in the first partition that had the key
  std::map<std::pair<Hash128, int>, std::int64_t> moved_offsets_;    // the last in each other partition
  KeyFindings findings_;
  std::vector<std::pair<ManifestEntry, OffsetSet>> replaced_;
};

/// Scans the live rows once. In a large table, it compares the partitions of a sample of the keys.
/// Errors: those of LiveRows.
Result<KeyFindings> SurveyKeys(const Table& table);

/// The number of live rows that have the identity of another. Errors: those of LiveRows.
Result<std::int64_t> CountRepeatedKeys(const Table& table);

}  // namespace lakestream::iceberg
