#pragma once

#include "export/infer/schema_inference.h"

namespace lakestream {

/// The CSV half of InferTableSchema: dialect, header line, fields and types, without names or requested types.
Result<std::optional<TableSchema>> InferCsvSchema(const SchemaRequest& request, const StreamSample& sample);

/// The sampled values that are rows under `schema`: no header lines, and nothing that follows another header.
std::vector<std::string_view> SampledCsvRows(const TableSchema& schema, const StreamSample& sample);

}  // namespace lakestream
