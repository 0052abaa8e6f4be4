#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "export/table/iceberg_rows.h"
#include "export/table/partition_key.h"

namespace lakestream {

/// The rows of a block by partition.
struct PartitionedRows {
  std::map<PartitionKey, std::vector<RowRun>> runs;
  std::vector<RowRun> unfit;  ///< Rows with a value that is too long to be stored in every manifest.
  PartitionKey last;          ///< Of the last row that is not unfit.
  std::int64_t bytes = 0;     ///< The memory that all this takes.
};

/// Applies Iceberg's partition transforms. A column that the block lacks is null.
/// Requires: `block` comes from ToIcebergRows with `fields`, and each transform suits its column's type.
PartitionedRows SplitByPartition(const RowBlock& block, const std::vector<TableField>& fields,
                                 const std::vector<PartitionSource>& sources);

}  // namespace lakestream
