#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "export/table/partition_key.h"
#include "iceberg/format/table_metadata.h"
#include "model/table_columns.h"

// Partition specs, as the JSON of a table's metadata.

namespace lakestream::iceberg {

/// Empty for no partitions.
using Partitioning = std::vector<model::PartitionTerm>;

/// By the day or hour of the records' timestamps.
inline Partitioning ByTimestamp(bool hourly) { return {{hourly ? "hour" : "day", "timestamp"}}; }

/// The field with this ID among the columns of `schema` and in their structs, or null.
const JsonValue* FindStructField(const JsonValue& schema, std::int64_t id);

/// The field that a column's name or dotted path leads to, or null.
const JsonValue* FindNamedField(const JsonValue& schema, std::string_view path);

/// Whether the term's column exists, and has a type to which this project can apply the transform.
bool CanApply(const model::PartitionTerm& term, const JsonValue& schema);

/// A spec of the terms that can be applied to `schema`. It is one of the `table`'s if that has it; otherwise it has the
/// next ID, and shares the fields that the table's specs have. `table` is the metadata, or null for a new table.
JsonValue MakeSpec(const Partitioning& partitioning, const JsonValue& schema, const JsonValue& table);

/// Requires: `spec` comes from MakeSpec.
std::vector<PartitionSource> SourcesOf(const JsonValue& spec);

/// The types of a spec's values. Nothing if a column is gone, or a PartitionValue cannot hold its type.
std::optional<std::vector<std::string>> PartitionTypes(const JsonValue& spec, const JsonValue& schema);

/// Whether a partition spec, a sort order or the table's key refers to the field, which must then keep its ID.
bool IsSourceField(const TableMetadata& metadata, int id);

/// When the day or hour of a partition ends, in milliseconds since 1970. Nothing if it has neither.
std::optional<std::int64_t> PartitionEnd(const JsonValue& spec, const PartitionKey& key);

}  // namespace lakestream::iceberg
