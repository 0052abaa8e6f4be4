#include "export/decode/connect_values.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <functional>
#include <optional>
#include <utility>

#include "base/parse_number.h"
#include "codec/base64.h"
#include "export/decode/cell_conversion.h"
#include "export/decode/connect_schema.h"
#include "export/decode/time_text.h"

namespace lakestream {
namespace {

using JsonKind = JsonValue::Kind;

/// Whether the value is Debezium's default placeholder for a large value that the database's log does not have.
bool IsUnavailableValue(const JsonValue& value) {
  // The text, its bytes in Base64 and in hexadecimal, the UUID that is derived from them, and an hstore.
  static constexpr auto kForms = std::to_array<std::string_view>(
      {"__debezium_unavailable_value",
       "X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ==", "5f5f646562657a69756d5f756e617661696c61626c655f76616c7565",
       "b68a35a7-17ad-35b3-af2a-ae46edb4545a", R"({"__debezium_unavailable_value":"__debezium_unavailable_value"})"});
  if (value.items.size() == 1) return IsUnavailableValue(value.items[0]);
  if (value.members.size() == 1) return value.members[0].name == kForms[0];
  // An array of integers has one for each byte.
  return std::ranges::count(kForms, value.text) > 0 ||
         std::ranges::equal(value.items, kForms[0], {}, &JsonValue::integer);
}

bool AppendConnectText(std::string_view text, ColumnValues& values) {
  return AppendCell({.type = ColumnType::kString, .bytes = text}, values);
}

bool AppendConnectDecimal(const JsonValue& unscaled, std::int64_t scale, ColumnValues& values) {
  const Result<std::string> bytes = Base64Decode(unscaled.text);
  return bytes.ok() && AppendDecimalBytes(*bytes, scale, values);
}

template <class Real>
bool AppendConnectReal(ColumnType type, const std::string& text, ColumnValues& values) {
  const auto real = ParseNumber<Real>(text);
  return real && AppendCell({.type = type, .real = *real}, values);
}

/// Of a struct of time.precision.mode=structured, in UTC if it has an offset, or of Protobuf's Date or TimeOfDay.
std::optional<Int128> MicrosOfTimeParts(const JsonValue& parts, bool has_date) {
  const auto part = [&parts](std::string_view name) { return Int128{MemberOrNull(parts, name).integer}; };
  const Int128 minutes = (part("hour") + part("hours")) * 60 + part("minute") + part("minutes");
  const Int128 seconds = minutes * 60 + part("second") + part("seconds") - part("offsetSeconds");
  const Int128 micros = seconds * 1'000'000 + part("nanos") / 1000;
  if (!has_date) return micros;
  const auto at_most = [&](std::string_view name, int max) {
    return static_cast<int>(std::clamp<Int128>(part(name), 0, max));
  };
  const auto date = std::chrono::year(at_most("year", 20'000)) / at_most("month", 13) / at_most("day", 32);
  if (!date.ok() || !MemberOrNull(parts, "specialValue").text.empty()) return std::nullopt;
  return micros + Int128{std::chrono::sys_days(date).time_since_epoch().count()} * kMicrosPerDay;
}

/// Since 1970, or for a time of day since midnight.
std::optional<Int128> MicrosOfConnectTime(const JsonValue& value, const TableColumn& type) {
  if (value.kind == JsonKind::kObject) return MicrosOfTimeParts(value, type.type != ColumnType::kTime);
  if (value.kind == JsonKind::kString) {
    std::string text = (type.type == ColumnType::kTime ? "1970-01-01T" : "") + value.text;
    // time.precision.mode=isostring adds it even to a date.
    if (text.ends_with('Z')) text.pop_back();
    const std::optional<TimeText> time = ParseTimeText(text);
    return time ? std::optional<Int128>(time->micros) : std::nullopt;
  }
  // PostgreSQL's infinities are within a day of the extremes in every unit. As nanoseconds they would be valid times.
  constexpr std::int64_t kInfinite = INT64_MAX - 86'400'000;
  if (value.kind != JsonKind::kInt || value.integer > kInfinite || value.integer < -kInfinite) return std::nullopt;
  const Int128 count = value.integer;
  switch (type.epoch_unit) {
    case EpochUnit::kMillis: return count * 1000;
    case EpochUnit::kMicros: return count;
    case EpochUnit::kNanos: return count / 1000 - (count % 1000 < 0 ? 1 : 0);
    default: return type.type == ColumnType::kDate ? std::optional(count * kMicrosPerDay) : std::nullopt;
  }
}

bool AppendConnectTime(const JsonValue& value, const TableColumn& type, ColumnValues& values) {
  const std::optional<Int128> micros = MicrosOfConnectTime(value, type);
  // A column of text would take infinity as a number.
  if (!micros || !IsInRange(ColumnType::kTimestamp, *micros)) return false;
  if (type.type == ColumnType::kDate) return AppendCell({type.type, *micros / kMicrosPerDay}, values);
  if (type.type != ColumnType::kTime || !HoldsBytes(values.column->type))
    return AppendCell({type.type, *micros}, values);
  if (value.Find("offsetSeconds") != nullptr) {
    return AppendConnectText(CellText({type.type, (*micros + kMicrosPerDay) % kMicrosPerDay}) + "Z", values);
  }
  // PostgreSQL has 24:00:00, and MySQL has -838:59:59.
  constexpr std::int64_t kHour = kMicrosPerDay / 24;
  const Int128 length = *micros < 0 ? -*micros : *micros;
  std::string text = *micros < 0 ? "-" : "";
  text.append(length < Int128{10} * kHour ? "0" : "").append(CellText({ColumnType::kInt64, length / kHour}));
  return AppendConnectText(text.append(CellText({type.type, length % kHour}), 2), values);
}

/// Appends nothing and returns false if the value does not suit its type, or the column does not hold it.
bool AppendConnectScalar(const JsonValue& value, const TableColumn& type, bool from_schema, ColumnValues& values) {
  const bool quoted = value.kind == JsonKind::kString;
  const auto text = [&] { return quoted || value.kind == JsonKind::kNumber ? value.text : DumpJson(value); };
  switch (type.type) {
    case ColumnType::kBoolean: return value.kind == JsonKind::kBool && AppendCell({type.type, value.boolean}, values);
    case ColumnType::kInt64: return value.kind == JsonKind::kInt && AppendCell({type.type, value.integer}, values);
    case ColumnType::kFloat: return AppendConnectReal<float>(type.type, text(), values);
    case ColumnType::kDouble:
      return from_schema ? AppendConnectReal<double>(type.type, text(), values) : AppendConnectText(text(), values);
    case ColumnType::kDecimal:
      if (quoted) return AppendConnectDecimal(value, type.scale, values);
      if (value.kind != JsonKind::kObject) return AppendDecimalText(text(), values);
      return AppendConnectDecimal(MemberOrNull(value, "value"), MemberOrNull(value, "scale").integer, values);
    case ColumnType::kBinary: {
      const Result<std::string> bytes = Base64Decode(value.text);
      return quoted && bytes.ok() && AppendCell({.type = type.type, .bytes = *bytes}, values);
    }
    case ColumnType::kUuid: {
      const std::optional<std::array<char, 16>> uuid = ParseUuidText(value.text);
      return uuid && AppendCell({.type = type.type, .bytes = std::string_view(uuid->data(), uuid->size())}, values);
    }
    case ColumnType::kDate:
    case ColumnType::kTime:
    case ColumnType::kTimestamp:
    case ColumnType::kTimestampTz: return AppendConnectTime(value, type, values);
    default: break;
  }
  return AppendConnectText(WithoutUtcMark(text(), *values.column), values);
}

/// Searches from `next` on, since fields usually come in order. Null if no item has the name.
template <class Items, class Name>
auto* FindFromHint(Items& items, std::size_t& next, const std::string& name, Name name_of) {
  decltype(items.data()) found = nullptr;
  for (std::size_t tried = 0; tried < items.size() && found == nullptr; ++tried, next = (next + 1) % items.size()) {
    if (std::invoke(name_of, items[next]) == name) found = &items[next];
  }
  return found;
}

struct ConnectRowWriter {
  void Members(const JsonValue& object, const TableColumn& type, std::vector<ColumnValues>& columns) {
    const std::size_t row = columns.empty() ? 0 : columns[0].size();
    const auto field_of = [](const ColumnValues& values) -> const std::string& { return values.column->field; };
    std::size_t next_field = 0;
    std::size_t next_column = 0;
    for (const auto& [name, value] : object.members) {
      if (value.kind == JsonKind::kNull) continue;
      ColumnValues* const values = FindFromHint(columns, next_column, name, field_of);
      const TableColumn* const field =
          values ? FindFromHint(type.children, next_field, name, &TableColumn::field) : nullptr;
      if (field == nullptr) {
        Note(name, "has no column, or is not in the schema");
      } else if (IsUnavailableValue(value)) {
        Note(name,
             "has an unchanged large value that Debezium did not send; set REPLICA IDENTITY FULL on PostgreSQL, or let "
             "the connector reselect columns");
      } else {
        Value(name, value, *field, *values);
      }
    }
    for (ColumnValues& values : columns) {
      if (values.size() == row) values.AppendNull();
    }
  }

  void Value(const std::string& name, const JsonValue& value, const TableColumn& type, ColumnValues& values) {
    if (value.kind == JsonKind::kNull) return values.AppendNull();
    const bool same = type.type == values.column->type;
    if (same && type.type == ColumnType::kStruct && value.kind == JsonKind::kObject) {
      Members(value, type, values.children);
      return values.FinishCell();
    }
    if (same && type.type == ColumnType::kList && value.kind == JsonKind::kArray && HasRoom(value, *values.column)) {
      for (const JsonValue& item : value.items) Value(name, item, type.children[0], values.children[0]);
      return values.FinishCell();
    }
    if (!(same && IsNested(type.type)) && AppendConnectScalar(value, type, from_schema, values)) return;
    Note(name, DescribeMisfit(*values.column, Fit::kNone));
    values.Reject();
  }

  /// An element takes a cell in each of its columns, however few bytes it has.
  bool HasRoom(const JsonValue& array, const TableColumn& list) {
    constexpr std::int64_t kFreeLeaves = 16;
    spare_cells -= std::ssize(array.items) * (static_cast<std::int64_t>(CountLeafColumns(list.children)) - kFreeLeaves);
    return spare_cells >= 0;
  }

  void Note(const std::string& name, std::string_view problem) {
    if (error.empty()) error = FieldError(name, problem);
  }

  const bool from_schema;
  std::int64_t spare_cells = 4 * kMaxTableColumns;
  std::string error = {};
};

}  // namespace

bool ConfirmTextTypes(const JsonValue& value, TableColumn& type) {
  if (value.kind == JsonKind::kNull || (value.kind == JsonKind::kObject && value.members.empty())) return false;
  bool confirmed = std::exchange(type.placeholder, false);
  std::size_t next = 0;
  for (TableColumn& part : type.children) {
    if (!part.placeholder && part.children.empty()) continue;
    if (type.type == ColumnType::kList) {
      for (const JsonValue& item : value.items) confirmed |= ConfirmTextTypes(item, part);
    } else if (const JsonMember* const member = FindFromHint(value.members, next, part.field, &JsonMember::name)) {
      confirmed |= ConfirmTextTypes(member->value, part);
    }
  }
  return confirmed;
}

std::string_view WithoutUtcMark(std::string_view text, const TableColumn& column) {
  const ColumnType type = column.type;
  const bool local = type == ColumnType::kDate || type == ColumnType::kTime || type == ColumnType::kTimestamp;
  return text.substr(0, text.size() - (local && text.ends_with('Z') ? 1 : 0));
}

std::string AppendConnectRow(const JsonValue& row, const TableColumn& type, bool from_schema,
                             std::vector<ColumnValues>& columns) {
  ConnectRowWriter writer{from_schema};
  writer.Members(row, type, columns);
  return std::move(writer.error);
}

}  // namespace lakestream
