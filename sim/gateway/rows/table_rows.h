#pragma once

#include <map>
#include <vector>

#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "sim/gateway/table_history.h"

namespace lakestream::sim {

/// The numbers in a row's value, by field ID.
using RowNumbers = std::map<int, double>;

/// Adds the rows of one of a table's Parquet files, and the numbers of each. Errors: corrupt.
Status DecodeTableRows(const Buffer& file, std::vector<TableRow>& rows, std::vector<RowNumbers>& numbers);

}  // namespace lakestream::sim
