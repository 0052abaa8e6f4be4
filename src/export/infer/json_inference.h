#pragma once

#include "export/infer/schema_inference.h"

namespace lakestream {

/// The JSON half of InferTableSchema: fields and types, without names or requested types.
Result<std::optional<TableSchema>> InferJsonSchema(const SchemaRequest& request, const StreamSample& sample);

}  // namespace lakestream
