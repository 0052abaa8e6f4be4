#pragma once

#include <string>

#include "export/table_schema.h"
#include "iceberg/format/table_metadata.h"

// Another engine may rename our columns (ADR 58). The rest of the code sees the schema with the names that we gave
// them, and the catalog only ever gets the engine's.

namespace lakestream::iceberg {

/// A JSON object from the ID of each of our fields to our name for it.
inline constexpr std::string_view kNamesProperty = "lakestream.field-names";

/// The value of kNamesProperty for `schema`, which has our names, and holds the rows of `ours`.
std::string EncodeFieldNames(const JsonValue& schema, const TableSchema& ours);

/// Sets `metadata.own_schema` from that property. A column of `ours` that is not in it gets the field whose name
/// differs only in case.
void RestoreOwnNames(TableMetadata& metadata, const TableSchema& ours);

/// `schema`, which was derived from `metadata.schema()`, with the names that other engines have given. A field that
/// replaces another keeps its name, and a new one gets a suffix if its own is taken. With `lower_case`, the names
/// that the table does not have yet are in lower case.
JsonValue WithEngineNames(JsonValue schema, const TableMetadata& metadata, bool lower_case);

}  // namespace lakestream::iceberg
