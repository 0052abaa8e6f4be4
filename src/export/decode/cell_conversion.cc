#include "export/decode/cell_conversion.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>
#include <string>

#include "base/parse_number.h"
#include "export/decode/time_text.h"
#include "export/decode/value_text.h"
#include "schema/json_writer.h"

namespace lakestream {
namespace {

/// Whole numbers are written as an integer column would write them.
std::string RealCellText(double real) {
  constexpr double kMaxWhole = 1e18;
  if (!std::isfinite(real)) return std::isnan(real) ? "NaN" : real < 0 ? "-Infinity" : "Infinity";
  std::array<char, 32> text{};
  char* const last = text.data() + text.size();
  const bool whole = std::abs(real) < kMaxWhole && real == std::trunc(real);
  return std::string(text.data(), whole ? std::to_chars(text.data(), last, real, std::chars_format::fixed).ptr
                                        : std::to_chars(text.data(), last, real).ptr);
}

std::string UuidCellText(std::string_view bytes) {
  constexpr std::string_view kHex = "0123456789abcdef";
  std::string text;
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    if (i == 4 || i == 6 || i == 8 || i == 10) text += '-';
    text.append(1, kHex[(bytes[i] >> 4) & 15]).append(1, kHex[bytes[i] & 15]);
  }
  return text;
}

/// In ISO 8601. Requires: IsInRange.
std::string TimeCellText(const Cell& cell) {
  constexpr std::int64_t kMicros = 1'000'000;
  constexpr std::size_t kDateBytes = 10;
  const auto micros = static_cast<std::int64_t>(cell.number) * (cell.type == ColumnType::kDate ? kMicrosPerDay : 1);
  const std::int64_t fraction = (micros % kMicros + kMicros) % kMicros;
  schema::Type type;
  type.logical = cell.type == ColumnType::kTimestampTz ? schema::Logical::kTimestamp : schema::Logical::kNone;
  std::string quoted;
  schema::JsonWriter writer;
  writer.Reset(&quoted);
  writer.Time(type, (micros - fraction) / kMicros, fraction * 1000);
  std::string text = quoted.substr(1, quoted.size() - 2);
  if (cell.type == ColumnType::kDate) text.resize(kDateBytes);
  if (cell.type == ColumnType::kTime) text.erase(0, kDateBytes + 1);
  return text;
}

/// Without the zeros that end a fraction, which depend on the column's scale.
std::string DecimalCellText(Int128 number, int scale) {
  for (; scale > 0 && number % 10 == 0; --scale) number /= 10;
  if (scale == 0 && IsInRange(ColumnType::kInt64, number)) return std::to_string(static_cast<std::int64_t>(number));
  schema::Type type;
  type.scale = scale;
  std::string text;
  schema::JsonWriter writer;
  writer.Reset(&text);
  writer.Decimal(type, number);
  return text;
}

bool AppendWordCell(std::int64_t word, ColumnValues& values) {
  values.words.push_back(word);
  values.valid.push_back(1);
  return true;
}

}  // namespace

bool IsInRange(ColumnType type, Int128 number) {
  constexpr Int128 kYear1 = -719'162;
  constexpr Int128 kYear10000 = 2'932'897;
  if (type == ColumnType::kTime) return number >= 0 && number < kMicrosPerDay;
  if (type == ColumnType::kDate) return number >= kYear1 && number < kYear10000;
  if (IsTimestamp(type)) return number >= kYear1 * kMicrosPerDay && number < kYear10000 * kMicrosPerDay;
  return number == static_cast<std::int64_t>(number);
}

std::string CellText(const Cell& cell) {
  switch (cell.type) {
    case ColumnType::kString:
    case ColumnType::kBinary: return std::string(cell.bytes);
    case ColumnType::kUuid: return UuidCellText(cell.bytes);
    case ColumnType::kBoolean: return cell.number != 0 ? "true" : "false";
    case ColumnType::kFloat:
    case ColumnType::kDouble: return RealCellText(cell.real);
    case ColumnType::kInt64:
    case ColumnType::kDecimal: return DecimalCellText(cell.number, cell.scale);
    default: return IsInRange(cell.type, cell.number) ? TimeCellText(cell) : DecimalCellText(cell.number, 0);
  }
}

std::optional<std::array<char, 16>> ParseUuidText(std::string_view text) {
  std::array<char, 16> bytes{};
  for (std::size_t i = 0; i < bytes.size(); ++i) {
    if (i == 4 || i == 6 || i == 8 || i == 10) {
      if (!text.starts_with('-')) return std::nullopt;
      text.remove_prefix(1);
    }
    const auto byte = LeadingHex<std::uint8_t>(text);
    if (!byte) return std::nullopt;
    bytes[i] = static_cast<char>(*byte);
    text.remove_prefix(2);
  }
  return text.empty() ? std::optional(bytes) : std::nullopt;
}

std::string_view ScalarBranchName(ColumnType type) {
  switch (type) {
    case ColumnType::kBoolean: return "boolean";
    case ColumnType::kDate: return "int";
    case ColumnType::kFloat: return "float";
    case ColumnType::kDouble: return "double";
    case ColumnType::kBinary:
    case ColumnType::kDecimal: return "bytes";
    case ColumnType::kString:
    case ColumnType::kUuid: return "string";
    default: return "long";
  }
}

std::size_t FindBranchFor(ColumnType type, const TableColumn& column) {
  constexpr auto kPrimitives =
      std::to_array<std::string_view>({"boolean", "int", "long", "float", "double", "bytes", "string"});
  if (column.type != ColumnType::kStruct || IsNested(type) || !column.records.empty()) return column.children.size();
  auto found = std::ranges::find_if(column.children, [&](const TableColumn& branch) {
    const bool fits = branch.type == type || (type == ColumnType::kTime && branch.type == ColumnType::kString);
    return fits && std::ranges::count(kPrimitives, branch.field) > 0;
  });
  // The scalar may have become the element of a list before that became a branch.
  for (const std::string_view name : {ScalarBranchName(type), std::string_view("array")}) {
    if (found != column.children.end() || !column.is_union) break;
    found = std::ranges::find(column.children, name, &TableColumn::field);
  }
  return static_cast<std::size_t>(found - column.children.begin());
}

bool AppendCell(const Cell& cell, ColumnValues& values) {
  using enum ColumnType;
  const ColumnType type = values.column->type;
  if (HoldsBytes(type)) {
    if (type == kString && cell.type == kBinary && !IsUtf8Value(cell.bytes)) return false;
    values.AppendString(CellText(cell));
    return true;
  }
  if (IsPlainList(*values.column)) {
    if (!AppendCell(cell, values.children[0])) return false;
    values.FinishCell();
    return true;
  }
  if (IsNested(type)) {
    const std::size_t branch = FindBranchFor(cell.type, *values.column);
    if (branch < values.children.size()) {
      if (!AppendCell(cell, values.children[branch])) return false;
    } else if (type != kStruct || cell.type != kString || cell.bytes != "{}") {
      return false;
    }
    for (ColumnValues& child : values.children) {
      if (child.size() == values.size()) child.AppendNull();
    }
    values.FinishCell();
    return true;
  }
  if (cell.type == kBoolean && TakesBooleanAsNumber(type)) return AppendCell({kInt64, cell.number}, values);
  if (type == kUuid && cell.type == kUuid) {
    std::array<std::int64_t, 2> halves{};
    std::memcpy(halves.data(), cell.bytes.data(), sizeof(halves));
    values.words.push_back(halves[0]);
    return AppendWordCell(halves[1], values);
  }
  if (cell.type == kFloat ? type == kFloat || type == kDouble : cell.type == kDouble && type == kDouble) {
    return AppendWordCell(std::bit_cast<std::int64_t>(cell.real), values);
  }
  const bool counts_time = cell.type == kDate || cell.type == kTime || IsTimestamp(cell.type);
  if (type != kDecimal && (type == cell.type || (type == kInt64 && counts_time))) {
    return IsInRange(type, cell.number) && AppendWordCell(static_cast<std::int64_t>(cell.number), values);
  }
  // As a number, it could be taken for a time in another unit.
  if (counts_time && !IsInRange(cell.type, cell.number)) return false;
  const std::size_t cells = values.size();
  if (values.AppendScalar(CellText(cell), ScalarNotation{'.', true}) == Fit::kExact) return true;
  values.Truncate(cells);
  return false;
}

bool AppendDecimalText(std::string_view text, ColumnValues& values) {
  if (values.column->type == ColumnType::kDecimal) return values.AppendScalar(text, {'.', true}) == Fit::kExact;
  NumberText number;
  if (!ParseNumberText(text, '.', &number) || std::abs(number.exponent) > schema::kMaxWideDecimalDigits) return false;
  // Spelled as CellText does, so that a column of text has one form of each value.
  const std::string zeros(static_cast<std::size_t>(std::abs(number.exponent)) + 1, '0');
  std::string plain = std::string(zeros).append(number.whole).append(number.fraction).append(zeros);
  plain.insert(static_cast<std::size_t>(std::ssize(zeros) + std::ssize(number.whole) + number.exponent), 1, '.');
  plain.erase(0, std::min(plain.find_first_not_of('0'), plain.find('.') - 1));
  plain.resize(plain.find_last_not_of('0') + 1);
  if (plain.back() == '.') plain.pop_back();
  if (number.sign == '-') plain.insert(0, 1, '-');
  return AppendCell({.type = ColumnType::kString, .bytes = plain}, values);
}

bool AppendDecimalBytes(std::string_view unscaled, std::int64_t scale, ColumnValues& values) {
  if (unscaled.empty() || scale < -schema::kMaxWideDecimalDigits || scale > schema::kMaxWideDecimalDigits) return false;
  const std::optional<Int128> narrow = schema::ReadUnscaled(unscaled);
  if (narrow && scale >= 0) return AppendCell({ColumnType::kDecimal, *narrow, static_cast<int>(scale)}, values);
  std::string text;
  schema::JsonWriter writer;
  writer.Reset(&text);
  writer.WideDecimal(schema::Type(), unscaled);
  return writer.problem().empty() && AppendDecimalText(text.append("e").append(std::to_string(-scale)), values);
}

}  // namespace lakestream
