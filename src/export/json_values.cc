#include "export/json_values.h"

#include <algorithm>
#include <charconv>
#include <cmath>
#include <map>
#include <set>
#include <utility>

#include "codec/utf8.h"
#include "export/type_votes.h"
#include "export/value_text.h"

namespace lakestream {
namespace {

using JsonKind = JsonValue::Kind;

// Deeper or wider objects are stored as JSON text. An object with very many keys is a map, not a struct.
constexpr int kMaxNestingDepth = 16;
constexpr std::size_t kMaxStructFields = 100;
constexpr std::size_t kMaxJsonValues = std::size_t{1} << 19;

/// What the sample holds at one path.
class JsonShape {
 public:
  void Add(const JsonValue& value, int depth) {
    switch (value.kind) {
      case JsonKind::kNull: return;
      case JsonKind::kBool: return votes_.Add(ColumnType::kBoolean);
      case JsonKind::kInt: return votes_.Add(ColumnType::kInt64);
      case JsonKind::kNumber:
        if (value.text.find_first_of(".eE") == std::string::npos) votes_.RequireString();
        return votes_.Add(ColumnType::kDouble);
      case JsonKind::kString: {
        // Arrow's JSON reader has no dates.
        const ColumnType type = ClassifyTimeText(value.text).value_or(ColumnType::kString);
        return votes_.Add(type == ColumnType::kDate ? ColumnType::kString : type);
      }
      case JsonKind::kArray:
        if (depth == kMaxNestingDepth) return votes_.RequireString();
        votes_.Add(ColumnType::kList);
        element_.resize(1);
        for (const JsonValue& item : value.items) element_[0].Add(item, depth + 1);
        return;
      case JsonKind::kObject: return AddObject(value, depth);
    }
  }

  std::vector<TableColumn> Fields() const {
    std::vector<TableColumn> columns(fields_.size());
    for (const auto& [name, index] : field_indexes_) columns[index] = fields_[index].ToColumn(name);
    return columns;
  }

 private:
  void AddObject(const JsonValue& object, int depth) {
    if (depth == kMaxNestingDepth) return votes_.RequireString();
    votes_.Add(ColumnType::kStruct);
    for (const JsonMember& member : object.members) {
      if (fields_.size() > (depth == 0 ? kMaxTableColumns : kMaxStructFields)) return votes_.RequireString();
      const auto [place, added] = field_indexes_.try_emplace(member.name, fields_.size());
      if (added) fields_.emplace_back();
      fields_[place->second].Add(member.value, depth + 1);
    }
  }

  /// Parquet has no empty struct, and SQL engines ignore the case of field names.
  bool FitsStruct() const {
    std::set<std::string> names;
    for (const auto& [name, index] : field_indexes_) {
      if (name.empty() || !names.insert(AsciiLowercase(name)).second) return false;
    }
    return !names.empty();
  }

  TableColumn ToColumn(const std::string& field) const {
    TableColumn column{field, field, votes_.Winner(), {}};
    if (column.type == ColumnType::kStruct && !FitsStruct()) column.type = ColumnType::kString;
    if (column.type == ColumnType::kStruct) column.children = Fields();
    if (column.type == ColumnType::kList) column.children.push_back(element_[0].ToColumn("element"));
    return column;
  }

  TypeVotes votes_;
  std::vector<JsonShape> element_;  // of arrays; at most one
  std::vector<JsonShape> fields_;   // in order of first appearance
  std::map<std::string, std::size_t> field_indexes_;
};

class JsonConformer {
 public:
  explicit JsonConformer(bool (*is_timestamp)(std::string_view)) : is_timestamp_(is_timestamp) {}

  void ConformFields(const std::vector<TableColumn>& columns, const std::string& prefix, JsonValue* object) {
    std::vector<JsonMember> kept;
    for (JsonMember& member : object->members) {
      const auto column = std::ranges::find(columns, member.name, &TableColumn::field);
      if (column != columns.end()) {
        Conform(*column, prefix + member.name, &member.value);
        kept.push_back(std::move(member));
      } else if (member.value.kind != JsonKind::kNull) {
        Note(prefix + member.name, "is not in the schema");
      }
    }
    object->members = std::move(kept);
  }

  std::string TakeError() { return std::move(error_); }

 private:
  void Conform(const TableColumn& column, const std::string& path, JsonValue* value) {
    if (value->kind == JsonKind::kNull) return;
    if (column.type == ColumnType::kStruct && value->kind == JsonKind::kObject) {
      return ConformFields(column.children, path + ".", value);
    }
    if (column.type == ColumnType::kList && value->kind == JsonKind::kArray) {
      for (JsonValue& item : value->items) Conform(column.children[0], path + "[]", &item);
      return;
    }
    if (ConformScalar(column.type, value)) return;
    Note(path, "is not a valid " + std::string(ColumnTypeName(column.type)));
    *value = JsonValue::Null();
  }

  bool ConformScalar(ColumnType type, JsonValue* value) const {
    switch (type) {
      case ColumnType::kString:
        if (value->kind != JsonKind::kString) *value = JsonValue::String(DumpJson(*value));
        return true;
      case ColumnType::kInt64: {
        if (value->kind != JsonKind::kNumber) return value->kind == JsonKind::kInt;
        double number = 0;
        const std::string& text = value->text;
        if (std::from_chars(text.data(), text.data() + text.size(), number).ec != std::errc()) return false;
        if (number != std::trunc(number) || std::abs(number) >= 0x1p53) return false;
        *value = JsonValue::Int(static_cast<std::int64_t>(number));
        return true;
      }
      case ColumnType::kDouble: return value->kind == JsonKind::kInt || value->kind == JsonKind::kNumber;
      case ColumnType::kBoolean: return value->kind == JsonKind::kBool;
      case ColumnType::kTimestamp:
      case ColumnType::kTimestampTz: return value->kind == JsonKind::kString && is_timestamp_(value->text);
      default: return false;
    }
  }

  void Note(const std::string& path, const std::string& problem) {
    if (error_.empty()) error_ = "field \"" + Printable(path) + "\" " + problem;
  }

  bool (*const is_timestamp_)(std::string_view);
  std::string error_;
};

}  // namespace

bool HasTooManyJsonValues(std::string_view text) {
  if (text.size() <= 2 * kMaxJsonValues) return false;
  std::size_t values = 0;
  bool quoted = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') quoted = !quoted;
    if (quoted && c == '\\') ++i;
    if (!quoted && (c == ',' || c == ':' || c == '[')) ++values;
  }
  return values > kMaxJsonValues;
}

Result<JsonValue> ParseJsonObject(std::string_view value) {
  if (HasTooManyJsonValues(value)) return InvalidArgument("the value has more than 524,288 JSON fields and elements");
  if (!IsUtf8(value)) return InvalidArgument("the value is not valid UTF-8");
  // Both JSON parsers take a NUL for the end of their input.
  if (value.find('\0') != std::string_view::npos) return InvalidArgument("the value contains a NUL byte");
  if (TrimWhitespace(value).empty()) return InvalidArgument("the value is empty");
  Result<JsonValue> parsed = ParseJson(value, "value");
  if (!parsed.ok()) return InvalidArgument("invalid JSON: " + Printable(parsed.status().message()));
  if (parsed->kind != JsonKind::kObject) return InvalidArgument("the value is not a JSON object");
  return parsed;
}

Result<std::optional<TableSchema>> InferJsonSchema(const SchemaRequest& request,
                                                   const std::vector<PartitionSample>& sample) {
  JsonShape shape;
  Status first_error;
  for (const PartitionSample& partition : sample) {
    for (const std::string& value : partition.values) {
      const Result<JsonValue> object = ParseJsonObject(StripLineFraming(value));
      if (object.ok()) shape.Add(*object, 0);
      if (first_error.ok()) first_error = object.status();
    }
  }
  TableSchema schema;
  schema.format = ValueFormat::kJson;
  schema.columns = shape.Fields();
  if (schema.columns.empty() && request.types.empty() && !first_error.ok()) {
    return InvalidArgument("no sampled value is a JSON object with fields; each record must hold one whole object")
        .With("first_error", first_error.message());
  }
  if (schema.columns.empty() && first_error.ok()) return std::optional<TableSchema>();
  return std::optional<TableSchema>(std::move(schema));
}

std::string ConformJsonObject(const std::vector<TableColumn>& columns, bool (*is_timestamp)(std::string_view),
                              JsonValue* object) {
  JsonConformer conformer(is_timestamp);
  conformer.ConformFields(columns, "", object);
  return conformer.TakeError();
}

}  // namespace lakestream
