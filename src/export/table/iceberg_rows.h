#pragma once

#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "export/table/table_writer.h"

// What Iceberg tables need of Arrow, in plain types. Nothing here does I/O. Errors: resource_exhausted, internal.

namespace lakestream {

/// A column or a part of one, in Iceberg's terms.
struct TableField {
  std::string name;
  std::string type;  ///< A primitive such as "long" or "decimal(9,2)", or "struct", "list" or "map".
  bool required = false;
  int id = 0;
  std::vector<TableField> children;  ///< The fields of a struct, the element of a list, or a map's key and value.
};

/// The columns of a block, without IDs.
std::vector<TableField> DescribeFields(const RowBlock& block);
Result<std::vector<TableField>> DescribeFields(const TableSchema& schema);
TableField DescribeColumn(const TableColumn& column);

/// Gives the columns the IDs of `fields`, which come from DescribeFields. Timestamps outside the years 1 to 9999
/// become null, since engines cannot represent their partitions.
Result<RowBlock> ToIcebergRows(RowBlock block, const std::vector<TableField>& fields);

/// Consecutive rows of a block.
struct RowRun {
  std::int64_t start = 0;
  std::int64_t rows = 0;
};

/// Requires: `row` follows all rows of `runs`.
inline void AddToRuns(std::int64_t row, std::vector<RowRun>& runs) {
  if (runs.empty() || runs.back().start + runs.back().rows != row) runs.push_back({row, 0});
  ++runs.back().rows;
}

/// A block of these rows. Its counts have only `rows`.
Result<RowBlock> TakeRows(const RowBlock& block, std::span<const RowRun> runs);
/// The memory that the block's columns take.
std::int64_t BlockBytes(const RowBlock& block);

/// Passes each row group of a file that TableFileWriter wrote to `take`, with its field IDs.
/// Errors also: corrupt, and those of `take`.
Status ReadTableFile(const Buffer& file, const std::function<Status(RowBlock)>& take);

}  // namespace lakestream
