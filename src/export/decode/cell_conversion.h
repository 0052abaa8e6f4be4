#pragma once

#include <array>
#include <optional>
#include <string>
#include <string_view>

#include "export/decode/column_values.h"

// One rule converts a value for a column of another type, whether it comes from a record or from a file that is being
// rewritten. So a row is the same whether its column was widened before or after it was added.

namespace lakestream {

/// A scalar that is not null.
struct Cell {
  ColumnType type = ColumnType::kString;
  Int128 number = 0;            ///< An integer, 0 or 1, days, microseconds, or a decimal without its point.
  int scale = 0;                ///< Of a decimal.
  double real = 0;              ///< Of a float or a double.
  std::string_view bytes = {};  ///< Of a string or a binary; the 16 of a UUID.
};

/// Whether a column of integers, dates or times holds this Cell::number.
bool IsInRange(ColumnType type, Int128 number);

/// Whether AppendCell stores true as 1 and false as 0 in such a column.
inline bool TakesBooleanAsNumber(ColumnType type) {
  return type == ColumnType::kInt64 || type == ColumnType::kDouble || type == ColumnType::kDecimal;
}

/// The value as text that does not depend on which type held it. Times are in ISO 8601.
std::string CellText(const Cell& cell);

/// Reads the 36 characters of a UUID. Nothing if `text` is not one.
std::optional<std::array<char, 16>> ParseUuidText(std::string_view text);

/// The name of the Avro type that scalars of `type` have.
std::string_view ScalarBranchName(ColumnType type);
/// The member of the struct for a union that takes scalars of `type`, or the number of its members.
std::size_t FindBranchFor(ColumnType type, const TableColumn& column);

/// Appends nothing and returns false unless the column holds the value exactly. A date or timestamp column holds the
/// years 1 to 9999. A string column takes every scalar as text, and a list as its only element. A struct takes it in
/// its branch, or takes the text {}.
bool AppendCell(const Cell& cell, ColumnValues& values);
/// The same for a decimal of up to 1,000 digits, which is written as a number of JSON.
bool AppendDecimalText(std::string_view text, ColumnValues& values);
/// The same for the big-endian two's complement of its digits. The scale may be negative.
bool AppendDecimalBytes(std::string_view unscaled, std::int64_t scale, ColumnValues& values);

}  // namespace lakestream
