#include "export/schema_growth.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "export/decode/schema_columns.h"
#include "export/infer/schema_inference.h"
#include "export/table/iceberg_rows.h"
#include "format/json.h"

namespace lakestream {
namespace {

/// Sets the name of `columns[index]` to `base`, with a suffix if engines could not tell it from another column.
void SetFreeName(std::vector<TableColumn>& columns, std::size_t index, const std::string& base, bool nested) {
  std::set<std::string> taken;
  if (!nested) taken = {"raw_value", "parse_error", "timestamp_day", "timestamp_hour"};
  for (const TableColumn& other : columns) {
    if (&other != &columns[index]) taken.insert(AsciiLowercase(other.name));
  }
  std::string name = base;
  for (int n = 2; taken.contains(AsciiLowercase(name)); ++n) name = base + "_" + std::to_string(n);
  columns[index].name = name;
}

void AdaptNames(std::vector<TableColumn>& columns, bool nested) {
  for (std::size_t i = 0; i < columns.size(); ++i) {
    std::string name = columns[i].name;
    std::ranges::replace(name, '.', '_');
    if (name != columns[i].name || name.starts_with("timestamp_")) SetFreeName(columns, i, name, nested);
    AdaptNames(columns[i].children, true);
  }
}

/// JavaScript writes 10.0 as 10, so a price may begin as an integer, and Iceberg cannot promote that type.
bool NeedsFractionColumn(const TableColumn& known, const TableColumn& found, const std::vector<TableColumn>& columns) {
  return known.type == ColumnType::kInt64 && !known.declared &&
         (found.type == ColumnType::kDouble || found.type == ColumnType::kDecimal) &&
         std::ranges::count(columns, known.field, &TableColumn::field) == 1;
}

/// `room` is the number of scalar columns that may still be added.
void AddMissingColumns(const std::vector<TableColumn>& found, bool nested, std::vector<TableColumn>& columns,
                       std::size_t& room) {
  for (const TableColumn& column : found) {
    const auto known = std::ranges::find(columns, column.field, &TableColumn::field);
    if (known != columns.end() && !NeedsFractionColumn(*known, column, columns)) {
      if (known->type == column.type) AddMissingColumns(column.children, true, known->children, room);
      continue;
    }
    const std::size_t leaves = std::max<std::size_t>(CountLeafColumns(column.children), 1);
    if (leaves > room) continue;
    columns.push_back(column);
    SetFreeName(columns, columns.size() - 1, column.name, nested);
    room -= leaves;
  }
}

std::size_t MetadataBytes(const std::vector<TableColumn>& columns) {
  constexpr std::size_t kBytesBesideName = 64;
  std::size_t bytes = 0;
  for (const TableColumn& column : columns) {
    bytes += kBytesBesideName + DumpJson(JsonValue::String(column.field)).size() + MetadataBytes(column.children);
  }
  return bytes;
}

}  // namespace

bool FitsTableMetadata(const TableSchema& schema) { return MetadataBytes(schema.columns) <= kMaxTableSchemaBytes; }

void AdaptNamesForIceberg(TableSchema& schema) { AdaptNames(schema.columns, false); }

std::optional<TableSchema> GrowSchema(const TableSchema& schema, const RowBlock& block) {
  if (block.counts.parse_errors == 0) return std::nullopt;
  if (schema.format == ValueFormat::kSchema) {
    TableSchema grown = schema;
    ColumnGrowth growth;
    bool changed = false;
    for (const std::string_view value : UnparsedValues(block)) changed |= growth.Add(value, &grown);
    return changed && FitsTableMetadata(grown) ? std::optional(std::move(grown)) : std::nullopt;
  }
  const std::size_t leaves = CountLeafColumns(schema.columns);
  if (schema.format != ValueFormat::kJson || leaves >= kMaxTableColumns) return std::nullopt;
  StreamSample sample;
  for (const std::string_view value : UnparsedValues(block)) sample.records.push_back({0, 0, 0, std::string(value)});
  SchemaRequest request;
  request.format = schema.format;
  const Result<std::optional<TableSchema>> found = InferTableSchema(request, sample);
  if (!found.ok() || !*found) return std::nullopt;
  TableSchema grown = schema;
  std::size_t room = kMaxTableColumns - leaves;
  AddMissingColumns((*found)->columns, false, grown.columns, room);
  if (CountLeafColumns(grown.columns) == leaves || !FitsTableMetadata(grown)) return std::nullopt;
  return grown;
}

}  // namespace lakestream
