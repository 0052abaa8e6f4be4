#include "export/decode/column_writer.h"

#include <algorithm>
#include <array>
#include <bit>
#include <optional>
#include <utility>

#include "export/decode/column_shapes.h"
#include "export/decode/field_identity.h"
#include "export/decode/schema_columns.h"
#include "export/decode/time_text.h"

namespace lakestream {
namespace {

// An element of a list takes a cell in each of its columns, however few bytes it has, and a symbol takes its length.
constexpr std::int64_t kFreeCells = 2 * kMaxTableColumns;
constexpr std::int64_t kCellsPerByte = 16;
constexpr std::int64_t kMaxCellsPerRow = std::int64_t{1} << 24;
constexpr std::size_t kBytesPerCell = 8;

void PadColumns(std::vector<ColumnValues>& columns, std::size_t row);

/// A value that is not a list or a union in this record has been written only to an element or a branch of its column.
/// Completes the cell, and returns false if there is no such value.
bool FinishWrappedCell(ColumnValues& values) {
  const std::size_t cells = values.offsets.empty() ? values.size() : static_cast<std::size_t>(values.offsets.back());
  for (ColumnValues& part : values.children) {
    if (part.size() == cells && (!values.column->records.empty() || !FinishWrappedCell(part))) continue;
    if (part.valid.back() == 0) {
      part.Truncate(cells);
      values.AppendNull();
    } else {
      PadColumns(values.children, cells);
      values.FinishCell();
    }
    return true;
  }
  return false;
}

/// Gives each column a cell for `row`.
void PadColumns(std::vector<ColumnValues>& columns, std::size_t row) {
  for (ColumnValues& values : columns) {
    if (values.size() == row && !FinishWrappedCell(values)) values.AppendNull();
  }
}

/// In microseconds, if the annotation counts time in another unit.
Int128 InColumnUnit(schema::Annotation annotation, std::int64_t value) {
  using enum schema::Annotation;
  if (annotation == kMillisOfDay || annotation == kLocalMillis || annotation == kUtcMillis) return Int128{value} * 1000;
  if (annotation == kNanosOfDay || annotation == kLocalNanos) return value / 1000 - (value % 1000 < 0 ? 1 : 0);
  return value;
}

}  // namespace

ColumnWriter::ColumnWriter(const schema::Type& type, const TableSchema& table, std::vector<ColumnValues>& values,
                           bool of_key)
    : table_(table), values_(values) {
  const schema::Type& whole = type.WithoutNull();
  if (const std::optional<std::string> field = WholeValueField(whole, table, of_key)) {
    const std::string key = ResolveFields({{*field, *field, ColumnType::kString, {}}}, table.columns).front();
    const std::size_t index = FindColumnFor(key, whole, table.columns, table);
    if (index < values.size()) Bind(whole, values[index], root_);
    return;
  }
  root_.spreads = true;
  BindMembers(whole, table.columns, values, root_);
  for (std::size_t i = 0; whole.kind == schema::Kind::kUnion && i < whole.fields.size(); ++i) {
    if (!HasTopLevelFields(*whole.fields[i].type, table)) continue;
    root_.children[i] = Slot();
    root_.children[i].spreads = true;
    BindMembers(*whole.fields[i].type, table.columns, values, root_.children[i]);
  }
}

void ColumnWriter::BindMembers(const schema::Type& type, const std::vector<TableColumn>& columns,
                               std::vector<ColumnValues>& values, Slot& slot) {
  slot.children.resize(type.fields.size());
  std::vector<TableColumn> identities(table_.evolves ? type.fields.size() : 0);
  for (std::size_t i = 0; i < identities.size(); ++i) SetFieldIdentity(type, type.fields[i], identities[i]);
  const std::vector<std::string> keys = ResolveFields(identities, columns);
  std::vector<bool> bound(columns.size());
  for (std::size_t i = 0; i < type.fields.size(); ++i) {
    const schema::Field& field = type.fields[i];
    const std::size_t index = FindColumnFor(table_.evolves ? keys[i] : field.name, *field.type, columns, table_);
    if (index == columns.size() || bound[index]) continue;
    bound[index] = true;
    Bind(field.type->WithoutNull(), values[index], slot.children[i]);
  }
}

void ColumnWriter::Bind(const schema::Type& type, ColumnValues& values, Slot& slot) {
  const TableColumn& column = *values.column;
  const TableColumn shape = ShapeOf(type, table_);
  if (const std::size_t part = FindPartFor(shape, column); part < values.children.size()) {
    return Bind(type, values.children[part], slot);
  }
  slot.natural = shape.type;
  slot.values = &values;
  // Times are also checked against the range that engines read.
  slot.converts = table_.evolves &&
                  (slot.natural != column.type || type.scale != column.scale || column.type == ColumnType::kDate ||
                   IsTimestamp(column.type) || column.type == ColumnType::kTime || column.type == ColumnType::kUuid);
  slot.limit = 1;
  for (int digit = 0; digit < column.precision; ++digit) slot.limit *= 10;
  if (column.type == ColumnType::kList) {
    Slot& element = slot.children.emplace_back();
    Bind(type.element->WithoutNull(), values.children[0], element);
    if (element.values != values.children.data()) element.element = values.children.data();
  }
  if (column.type != ColumnType::kStruct) return;
  slot.leaves = static_cast<std::int64_t>(CountLeafColumns(column.children));
  BindMembers(type, column.children, values.children, slot);
}

void ColumnWriter::StartRow(std::size_t record_bytes) {
  current_ = &root_;
  frames_.clear();
  decimal_.reset();
  json_.Reset(&discarded_);
  row_ = values_.empty() ? 0 : values_[0].size();
  cells_left_ = std::min(kFreeCells + kCellsPerByte * static_cast<std::int64_t>(record_bytes), kMaxCellsPerRow);
  error_.clear();
}

std::string ColumnWriter::FinishRow() {
  PadColumns(values_, row_);
  return std::move(error_);
}

void ColumnWriter::Charge(std::int64_t cells) {
  cells_left_ -= cells;
  if (overflowed()) current_ = &nowhere_;
}

void ColumnWriter::Problem(std::string_view problem) {
  if (!error_.empty()) return;
  std::string path;
  for (const Frame& frame : frames_) {
    if (!HasMembers(*frame.type)) {
      path += "[]";
    } else if (frame.member > 0) {
      path.append(path.empty() ? "" : ".").append(frame.type->fields[frame.member - 1].name);
    }
  }
  error_ = path.empty() ? "the value " + std::string(problem) : FieldError(path, problem);
}

/// Completes the previous element of a list. Returns false if the value is part of JSON text.
bool ColumnWriter::StartValue() {
  if (json_.open()) return false;
  if (current_->element != nullptr) FinishWrappedCell(*current_->element);
  return true;
}

ColumnValues* ColumnWriter::Target() {
  if (current_->values == nullptr) Problem("has no column of its type");
  return current_->values;
}

void ColumnWriter::Misfit() {
  ColumnValues* const values = Target();
  if (values == nullptr) return;
  Problem(DescribeMisfit(*values->column, Fit::kNone));
  values->Reject();
}

void ColumnWriter::AppendWord(std::int64_t word) {
  ColumnValues* const values = Target();
  if (values == nullptr) return;
  values->words.push_back(word);
  values->valid.push_back(1);
}

void ColumnWriter::Convert(const Cell& cell) {
  if (!AppendCell(cell, *current_->values)) Misfit();
}

void ColumnWriter::ConvertText(std::string_view text) {
  if (current_->natural == ColumnType::kUuid) {
    if (const auto uuid = ParseUuidText(text)) {
      return Convert({.type = ColumnType::kUuid, .bytes = std::string_view(uuid->data(), uuid->size())});
    }
  } else if (current_->natural == ColumnType::kTimestampTz) {
    const std::optional<TimeText> time = ParseTimeText(text);
    if (time && time->type == ColumnType::kTimestampTz) return Convert({time->type, time->micros});
  }
  Convert({.type = ColumnType::kString, .bytes = text});
}

void ColumnWriter::AppendBytes(std::string_view bytes) {
  if (ColumnValues* const values = Target()) values->AppendString(bytes);
}

void ColumnWriter::FinishDecimal() {
  const DecimalParts parts = *std::exchange(decimal_, std::nullopt);
  if (!AppendDecimalBytes(parts.unscaled, parts.scale, *current_->values)) Misfit();
}

// Parquet cannot store a null key, and engines fail on a repeated one.
void ColumnWriter::FinishMap(ColumnValues& map) {
  const ColumnValues& keys = map.children[0].children[0];
  const std::size_t width = keys.size() == 0 ? 0 : keys.words.size() / keys.size() * sizeof(std::int64_t);
  const char* const words = reinterpret_cast<const char*>(keys.words.data());
  keys_.clear();
  bool valid = true;
  for (auto i = static_cast<std::size_t>(map.offsets.back()); i < keys.size(); ++i) {
    valid = valid && keys.valid[i] != 0;
    if (width > 0) keys_.emplace_back(words + i * width, width);
    if (width == 0) keys_.emplace_back(keys.bytes.data() + keys.offsets[i], keys.bytes.data() + keys.offsets[i + 1]);
  }
  std::ranges::sort(keys_);
  if (valid && std::ranges::adjacent_find(keys_) == keys_.end()) return map.FinishCell();
  Problem("has a repeated or invalid key");
  map.Truncate(map.size());
  map.Reject();
}

void ColumnWriter::Null() {
  if (!StartValue()) return json_.Null();
  if (!frames_.empty() && !HasMembers(*frames_.back().type)) Charge(current_->leaves);
  if (current_->values != nullptr) current_->values->AppendNull();
}

void ColumnWriter::Integer(const schema::Type& type, std::int64_t value) {
  if (!StartValue()) return json_.Integer(type, value);
  if (decimal_) {
    if (decimal_->at_scale) decimal_->scale = value;
    return;
  }
  if (!current_->converts) return AppendWord(value);
  Convert({current_->natural, table_.native_types ? InColumnUnit(type.annotation, value) : value});
}

void ColumnWriter::Real(const schema::Type& type, double value) {
  if (!StartValue()) return json_.Real(type, value);
  if (current_->converts) return Convert({.type = current_->natural, .real = value});
  AppendWord(std::bit_cast<std::int64_t>(value));
}

void ColumnWriter::Decimal(const schema::Type& type, __int128 value) {
  if (!StartValue()) return json_.Decimal(type, value);
  if (current_->converts) return Convert({ColumnType::kDecimal, value, type.scale});
  if (current_->values == nullptr || value >= current_->limit || value <= -current_->limit) return Misfit();
  const auto halves = std::bit_cast<std::array<std::int64_t, 2>>(value);
  current_->values->words.push_back(halves[0]);
  AppendWord(halves[1]);
}

void ColumnWriter::WideDecimal(const schema::Type& type, std::string_view bytes) {
  if (!StartValue()) return json_.WideDecimal(type, bytes);
  ColumnValues* const values = Target();
  if (values == nullptr) return;
  if (values->column->type == ColumnType::kBinary) return Binary(bytes);
  const std::optional<__int128> value = schema::ReadUnscaled(bytes);
  if (value && type.scale == values->column->scale) return Decimal(type, *value);
  if (!AppendDecimalBytes(bytes, type.scale, *values)) Misfit();
}

void ColumnWriter::Time(const schema::Type& type, std::int64_t seconds, std::int64_t nanos) {
  if (!StartValue()) return json_.Time(type, seconds, nanos);
  const __int128 micros = static_cast<__int128>(seconds) * 1'000'000 + nanos / 1000;
  if (current_->converts) return Convert({current_->natural, micros});
  const auto word = static_cast<std::int64_t>(micros);
  return word == micros ? AppendWord(word) : Misfit();
}

void ColumnWriter::Text(std::string_view text) {
  if (!StartValue()) return json_.Text(text);
  Charge(static_cast<std::int64_t>(text.size() / kBytesPerCell));
  return current_->converts ? ConvertText(text) : AppendBytes(text);
}

void ColumnWriter::Binary(std::string_view bytes) {
  if (!StartValue()) return json_.Binary(bytes);
  if (decimal_) {
    decimal_->unscaled = bytes;
    return;
  }
  Charge(static_cast<std::int64_t>(bytes.size() / kBytesPerCell));
  if (!current_->converts) return AppendBytes(bytes);
  Convert({.type = current_->natural == ColumnType::kUuid ? ColumnType::kUuid : ColumnType::kBinary, .bytes = bytes});
}

void ColumnWriter::Begin(const schema::Type& type) {
  if (!StartValue()) return json_.Begin(type);
  if (!frames_.empty() && !HasMembers(*frames_.back().type)) Charge(current_->leaves);
  if (current_->values != nullptr && current_->natural == ColumnType::kDecimal) {
    decimal_ = DecimalParts{&type};
    return;
  }
  if (current_->spreads || (current_->values != nullptr && current_->values->column->type != ColumnType::kString)) {
    frames_.push_back(Frame{current_, &type, 0});
    if (!HasMembers(type)) current_ = current_->children.data();
    return;
  }
  discarded_.clear();
  json_.Reset(current_->values == nullptr ? &discarded_ : &current_->values->bytes);
  json_.Begin(type);
}

void ColumnWriter::Member(std::size_t index) {
  if (json_.open()) return json_.Member(index);
  if (decimal_) {
    decimal_->at_scale = decimal_->type->fields[index].name == "scale";
    return;
  }
  Frame& frame = frames_.back();
  frame.member = index + 1;
  current_ = &frame.slot->children[index];
}

void ColumnWriter::End() {
  if (decimal_) return FinishDecimal();
  if (json_.open()) {
    json_.End();
    if (json_.open()) return;
    ColumnValues* const values = Target();
    if (values == nullptr) return;
    if (!json_.problem().empty()) Problem(json_.problem());
    Charge(static_cast<std::int64_t>((values->bytes.size() - static_cast<std::size_t>(values->offsets.back())) /
                                     kBytesPerCell));
    if (!overflowed()) values->FinishCell();
    return;
  }
  StartValue();
  current_ = frames_.back().slot;
  frames_.pop_back();
  ColumnValues* const values = current_->values;
  if (values == nullptr) return;
  if (values->column->is_map && !overflowed()) return FinishMap(*values);
  if (values->column->type == ColumnType::kStruct) PadColumns(values->children, values->size());
  values->FinishCell();
}

}  // namespace lakestream
