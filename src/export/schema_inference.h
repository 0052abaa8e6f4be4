#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "export/table_schema.h"
#include "lakestream/status.h"

namespace lakestream {

/// The first non-null values of one partition.
struct PartitionSample {
  std::int64_t first_offset = 0;
  std::vector<std::string> values;
};

/// Chooses the columns for CSV or JSON values; docs/export.md gives the rules. Returns nothing if the sample has no
/// data yet: no values, or only a CSV header line.
/// Errors: invalid_argument, if no value has the format, a requested column does not exist, or there are too many.
/// Requires: request.format is kCsv or kJson.
Result<std::optional<TableSchema>> InferTableSchema(const SchemaRequest& request,
                                                    const std::vector<PartitionSample>& sample);

/// The error for values with more than kMaxTableColumns fields.
Status TooManyColumns();

}  // namespace lakestream
