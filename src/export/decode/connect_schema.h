#pragma once

#include "export/table_schema.h"
#include "format/json.h"
#include "schema/schema.h"

// The types of Kafka Connect and Debezium, whichever converter has written their schema. Each is described as the
// column that would hold its values. Its `epoch_unit` and `scale` are those of the values, so a scale can be negative.
// Maps, unions and whatever is nested too deeply are JSON text.
//
// Debezium's transform for MongoDB describes a null, and the elements of an empty array, as text. So text in a schema
// is a `placeholder` until a value confirms it (ConfirmTextTypes).

namespace lakestream {

/// For the schema that Connect's JSON converter embeds in a value.
TableColumn DescribeEmbeddedType(const JsonValue& embedded);
/// For a type of `writer`, which is in the registry.
TableColumn DescribeRegisteredType(const schema::Schema& writer, const schema::Type& type);
/// For an object without a schema: its members that are not null, as booleans, numbers and text.
TableColumn DescribeUntypedRow(const JsonValue& row);

/// Whether it is a message such as Int32Value, which makes a scalar nullable. It is described as that scalar.
bool IsProtobufWrapper(const schema::Type& type);

/// The column that a table needs for values of this type.
TableColumn ColumnForConnectType(TableColumn type);

/// JSON's null if there is no such member.
const JsonValue& MemberOrNull(const JsonValue& object, std::string_view name);

}  // namespace lakestream
