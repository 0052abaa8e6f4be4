#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "export/schema_inference.h"
#include "format/json.h"

namespace lakestream {

/// True if the text has more field names and values than a record of 1 MiB can have. Each takes far more memory when
/// parsed than as text, so such a record is not parsed.
bool HasTooManyJsonValues(std::string_view text);

/// Parses a record's value. Errors: invalid_argument, with a message for the parse_error column.
Result<JsonValue> ParseJsonObject(std::string_view value);

/// The JSON half of InferTableSchema: fields and types, without names or requested types.
Result<std::optional<TableSchema>> InferJsonSchema(const SchemaRequest& request,
                                                   const std::vector<PartitionSample>& sample);

/// Rewrites `object` so that Arrow accepts it for `columns`. Any value in a string column becomes its JSON text.
/// Unknown fields and values of the wrong type are removed. Returns the first such loss, or an empty string.
std::string ConformJsonObject(const std::vector<TableColumn>& columns, bool (*is_timestamp)(std::string_view),
                              JsonValue* object);

}  // namespace lakestream
