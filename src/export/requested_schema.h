#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "export/table_schema.h"
#include "lakestream/status.h"

namespace lakestream {

/// A scalar type for one column.
struct RequestedType {
  std::string path;  ///< A field or column name, or for JSON a path such as `order.items[].price`.
  ColumnType type = ColumnType::kString;
  int precision = 0;
  int scale = 0;
  EpochUnit epoch_unit = EpochUnit::kNone;
};

/// What the user asked for. Anything unset is taken from the existing export, or else inferred.
struct SchemaRequest {
  std::optional<ValueFormat> format;
  std::optional<char> delimiter;
  std::vector<std::string> csv_fields;  ///< All CSV column names, in order.
  std::vector<RequestedType> types;
};

/// Parses PATH=TYPE. Errors: invalid_argument, with a message that continues the option's name.
Result<RequestedType> ParseRequestedType(std::string_view text);

/// Sets a type in a new schema, and adds JSON fields that it lacks. Requires: the columns have names.
/// Errors: invalid_argument.
Status ApplyRequestedType(const RequestedType& requested, TableSchema* schema);

/// Applies the types that a table's `schema` does not have yet, and returns whether there were any.
/// Errors: invalid_argument.
Result<bool> DeclareTypes(const std::vector<RequestedType>& types, TableSchema* schema);

/// Checks `request` against the schema of an existing export, and marks what it confirms as no longer a guess.
/// Errors: invalid_argument.
Status ConfirmExistingSchema(const SchemaRequest& request, TableSchema* schema);

/// Errors: invalid_argument, if a topic asks for another format than its table has.
Status ConfirmTableFormat(std::optional<ValueFormat> wanted, const TableSchema& schema);

}  // namespace lakestream
