#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "export/table/file_stream.h"
#include "iceberg/table.h"

namespace lakestream::iceberg {

/// Reads a table's data files without the rows that other engines have deleted by position. Blocks; not thread-safe.
/// Errors: unimplemented, for what it cannot read; corrupt; those of the store.
class LiveRows {
 public:
  /// `table` outlives this.
  explicit LiveRows(const Table& table) : table_(table) {}

  /// Reads the delete files among `manifests`.
  Status LoadDeletes(const std::vector<ManifestFile>& manifests);
  /// The fields that equality deletes compare. Those deletes are not applied.
  const std::set<int>& compared_fields() const { return compared_fields_; }

  /// The files of a manifest that are part of the table, in the state kExisting.
  Result<std::vector<ManifestEntry>> Files(const ManifestFile& manifest) const;
  Result<std::unique_ptr<TableFileStream>> Open(const ManifestEntry& file) const;
  /// Passes the rows of `file`, which was opened as `stream`, to `take`. Errors also: those of `take`.
  Status Read(const ManifestEntry& file, TableFileStream& stream, const std::function<Status(RowBlock)>& take) const;

 private:
  Status LoadPositions(const ManifestEntry& file);

  const Table& table_;
  std::set<int> compared_fields_;
  std::map<std::string, std::vector<std::int64_t>, std::less<>> positions_;  // by data file, sorted
  std::size_t position_bytes_ = 0;
};

}  // namespace lakestream::iceberg
