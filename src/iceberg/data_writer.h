#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/invariant.h"
#include "export/export_file.h"
#include "iceberg/table.h"

namespace lakestream::iceberg {

/// The partition of a data file.
struct TablePartition {
  std::int64_t spec_id = 0;
  PartitionKey key;

  friend auto operator<=>(const TablePartition&, const TablePartition&) = default;
};

/// Writes data files for the table's next commit, one at a time. Blocks; not thread-safe.
class DataWriter {
 public:
  /// `table` outlives this. Files whose names end in the same `suffix` have the same columns.
  DataWriter(const Table& table, std::string suffix, std::int64_t file_bytes)
      : table_(table), commit_(table.last_commit() + 1), suffix_(std::move(suffix)), file_bytes_(file_bytes) {}

  /// Starts a new file if the open one is full, is of another partition, or has unsuitable statistics.
  Status Write(const TablePartition& partition, RowBlock block);
  /// Whether Write would add to the open file or start one without closing another.
  bool Continues(const TablePartition& partition) const { return file_ == nullptr || partition == partition_; }
  Status Close();

  /// True once the files together have reached the size of one, or the disk has little room for more.
  bool full() const { return cramped_ || closed_bytes_ >= file_bytes_ || (file_ != nullptr && file_->full()); }
  /// Requires: no file is open, whose rows would be lost.
  std::vector<ManifestEntry>& files() {
    LS_INVARIANT(file_ == nullptr, "a writer is closed before its files are taken");
    return files_;
  }
  std::size_t file_count() const { return files_.size(); }

 private:
  const Table& table_;
  const std::int64_t commit_;
  const std::string suffix_;
  const std::int64_t file_bytes_;
  std::unique_ptr<ExportFile> file_;
  std::string name_;
  TablePartition partition_;
  std::vector<ManifestEntry> files_;
  std::int64_t closed_bytes_ = 0;
  std::int64_t unwritten_bytes_ = 0;  // an upper bound on what the open file holds in memory
  bool cramped_ = false;
  bool takes_nan_ = false;  // the open file has no bounds for doubles
};

}  // namespace lakestream::iceberg
