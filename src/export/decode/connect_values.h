#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "export/decode/column_values.h"
#include "format/json.h"

namespace lakestream {

/// Appends one cell to each of `columns` for the members of `row`, whose `type` is one of connect_schema.h. Unless it
/// is `from_schema`, a number is taken as it is written. Returns the row's parse_error, or nothing.
std::string AppendConnectRow(const JsonValue& row, const TableColumn& type, bool from_schema,
                             std::vector<ColumnValues>& columns);

/// Clears `placeholder` in each part of `type` for which `value` has content. Returns whether there was such a part.
bool ConfirmTextTypes(const JsonValue& value, TableColumn& type);

/// Removes the Z that time.precision.mode=isostring adds even to a date, if `column` has times without a time zone.
std::string_view WithoutUtcMark(std::string_view text, const TableColumn& column);

}  // namespace lakestream
