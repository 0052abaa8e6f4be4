#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "export/table/partition_rows.h"
#include "iceberg/data_writer.h"

namespace lakestream::iceberg {

/// Writes rows to the files of their partitions. They stream into one open file while they belong to its partition. The
/// others are collected and then written partition by partition, so neither memory nor the number of open files depends
/// on how values are spread. It may add a spec to the table. Blocks; not thread-safe.
class PartitionWriter {
 public:
  /// `table` outlives this, and has the spec. `fields` have their IDs. `suffix`: as for DataWriter.
  PartitionWriter(Table& table, std::vector<TableField> fields, std::int64_t spec_id, std::string suffix,
                  std::int64_t file_bytes);

  /// Requires: the block has rows, and the columns of `fields`.
  Status Append(RowBlock block);
  /// True once the files are enough for one commit.
  bool full() const;
  /// Writes what is left, and returns all files.
  Result<std::vector<ManifestEntry>> Finish();

 private:
  struct PendingBlock {
    RowBlock rows;
    PartitionedRows split;
  };

  /// Those with the most pending rows.
  std::vector<const PartitionKey*> LargestPartitions() const;
  Status WriteRuns(const TablePartition& partition, const RowBlock& block, const std::vector<RowRun>& runs);
  /// Writes the rows that belong to none of `own` into an unpartitioned file.
  Status WriteRest(const std::set<TablePartition>& own);
  /// The file of `latest` is written last and stays open, since more of its rows are likely to follow.
  Status WritePending(const PartitionKey& latest);

  Table& table_;
  const std::vector<TableField> fields_;
  const std::int64_t spec_id_;
  const std::vector<PartitionSource> sources_;
  DataWriter writer_;
  std::vector<PendingBlock> pending_;
  std::int64_t pending_bytes_ = 0;
};

}  // namespace lakestream::iceberg
