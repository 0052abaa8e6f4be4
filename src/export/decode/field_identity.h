#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "export/table_schema.h"
#include "schema/schema.h"

// Which column of a table belongs to a field: by its number in Protobuf, and by its name or an alias in Avro.

namespace lakestream {

/// Sets what identifies `field`, which is one of `record`, in a column that is not part of a table yet.
void SetFieldIdentity(const schema::Type& record, const schema::Field& field, TableColumn& column);

/// For each of the `fields` of one record, the TableColumn::field of its columns; one that no column has if it is new.
std::vector<std::string> ResolveFields(const std::vector<TableColumn>& fields, const std::vector<TableColumn>& columns);

/// Adds what `field` of the schema with this ID, or 0, says about the identity of its `column`. That changes its
/// latest name only if the schema is a later one, since producers upgrade one by one. Returns whether anything changed.
bool LearnIdentity(const TableColumn& field, std::int32_t schema_id, TableColumn& column);

}  // namespace lakestream
