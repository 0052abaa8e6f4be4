#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "export/requested_schema.h"
#include "export/table_schema.h"
#include "lakestream/status.h"

namespace lakestream {

/// A JSON object with more keys is a map, not a struct.
inline constexpr std::size_t kMaxStructFields = 100;

struct SampledRecord {
  int partition = 0;
  std::int64_t offset = 0;
  std::int64_t timestamp_ms = 0;
  std::string value;
};

/// The first non-null values of a stream's partitions.
struct StreamSample {
  bool partitioned = false;            ///< The stream has several partitions.
  std::vector<SampledRecord> records;  ///< By partition, then by offset.
  /// The columns are a table's, so those of JSON follow GrowJsonColumns.
  bool evolves = false;
};

/// Chooses the columns for CSV or JSON values; docs/reference/export.md gives the rules. Returns nothing if the sample
/// has no data yet: no values, or only a CSV header line.
/// Errors: invalid_argument, if no value has the format, a requested column does not exist or fits none of its values,
/// or there are too many columns. Requires: request.format is kCsv or kJson.
Result<std::optional<TableSchema>> InferTableSchema(const SchemaRequest& request, const StreamSample& sample);

/// The error for values with more than kMaxTableColumns fields.
Status TooManyColumns();

}  // namespace lakestream
