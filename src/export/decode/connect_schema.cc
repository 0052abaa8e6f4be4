#include "export/decode/connect_schema.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "base/parse_number.h"
#include "export/decode/schema_columns.h"
#include "schema/avro_schema.h"
#include "schema/value_visitor.h"

namespace lakestream {
namespace {

constexpr int kMaxConnectDepth = 8;
/// Types can repeat each other, so a small schema can describe a huge tree.
constexpr int kMaxConnectTypes = 20 * kMaxTableColumns;

TableColumn ConnectType(ColumnType type, EpochUnit unit = EpochUnit::kNone) {
  TableColumn column{"element", "element", type, {}};
  column.epoch_unit = unit;
  return column;
}

TableColumn ConnectDecimal(int precision, int scale) {
  return TableColumn{"element", "element", ColumnType::kDecimal, {}, precision, scale};
}

TableColumn ConnectDecimal(schema::DecimalDigits digits) {
  return ConnectDecimal(digits.precision > 0 ? digits.precision : schema::kMaxWideDecimalDigits, digits.scale);
}

/// Without its children.
TableColumn ConnectShapeOf(const schema::Type& type) {
  using enum ColumnType;
  using schema::Annotation;
  switch (type.annotation) {
    case Annotation::kMillisOfDay: return ConnectType(kTime, EpochUnit::kMillis);
    case Annotation::kMicrosOfDay: return ConnectType(kTime, EpochUnit::kMicros);
    case Annotation::kNanosOfDay: return ConnectType(kTime, EpochUnit::kNanos);
    case Annotation::kUtcMillis:  // Debezium uses Connect's Timestamp only for columns without a time zone.
    case Annotation::kLocalMillis: return ConnectType(kTimestamp, EpochUnit::kMillis);
    case Annotation::kLocalMicros: return ConnectType(kTimestamp, EpochUnit::kMicros);
    case Annotation::kLocalNanos: return ConnectType(kTimestamp, EpochUnit::kNanos);
    case Annotation::kDateText: return ConnectType(kDate);
    case Annotation::kTimeOfDayText: return ConnectType(kTime);
    case Annotation::kLocalText: return ConnectType(kTimestamp);
    default: break;
  }
  if (type.logical == schema::Logical::kTimestamp) return ConnectType(kTimestamp);
  if (type.digits) return ConnectDecimal(*type.digits);
  // In Protobuf, Debezium's structs lose their package.
  const std::string_view name = type.short_name();
  if (name == "StructuredDate" || type.name == "google.type.Date") return ConnectType(kDate);
  if (name == "StructuredTime" || name == "StructuredZonedTime" || name == "TimeOfDay") return ConnectType(kTime);
  if (name == "StructuredTimestamp") return ConnectType(kTimestamp);
  if (name == "StructuredZonedTimestamp") return ConnectType(kTimestampTz);
  if (type.kind == schema::Kind::kMap || type.kind == schema::Kind::kUnion) return ConnectType(kString);
  const ColumnType natural = name == "VariableScaleDecimal" ? kDecimal : ColumnTypeFor(type, /*native_types=*/true);
  return natural == kDecimal ? ConnectDecimal(kMaxDecimalDigits, WideDecimalColumn().scale) : ConnectType(natural);
}

/// The same from the words of Connect or of JSON Schema.
TableColumn ConnectShapeOf(std::string_view kind, const std::string& name, const JsonValue& parameters) {
  using enum schema::Kind;
  static constexpr std::pair<std::string_view, schema::Kind> kKinds[] = {
      {"boolean", kBoolean}, {"int8", kInt},    {"int16", kInt},     {"int32", kInt},     {"int64", kLong},
      {"integer", kLong},    {"float", kFloat}, {"float32", kFloat}, {"double", kDouble}, {"float64", kDouble},
      {"number", kDouble},   {"bytes", kBytes}, {"array", kArray},   {"struct", kRecord}, {"object", kRecord}};
  const auto number = [&parameters](std::string_view parameter) {
    return LeadingNumber<std::int16_t>(MemberOrNull(parameters, parameter).text);
  };
  if (name == "org.apache.kafka.connect.data.Decimal") {
    return ConnectDecimal({number("connect.decimal.precision"), number("scale")});
  }
  schema::Type type{.kind = kString, .name = name};
  for (const auto& [word, meaning] : kKinds) {
    if (word == kind) type.kind = meaning;
  }
  type.annotation = schema::FindAnnotation(name, type.kind);
  return ConnectShapeOf(type);
}

class ConnectTypeReader {
 public:
  TableColumn Embedded(const JsonValue& node, int depth) {
    TableColumn type = ConnectShapeOf(MemberOrNull(node, "type").text, MemberOrNull(node, "name").text,
                                      MemberOrNull(node, "parameters"));
    if (Enters(type, ColumnType::kList, depth)) type.children = {Embedded(MemberOrNull(node, "items"), depth + 1)};
    for (const JsonValue& field : MemberOrNull(node, "fields").items) {
      if (!Enters(type, ColumnType::kStruct, depth)) break;
      type.children.emplace_back(Embedded(field, depth + 1)).field = MemberOrNull(field, "field").text;
    }
    return Finish(std::move(type));
  }

  /// As Confluent's converter writes it: the name is the title, and an optional type is a choice with null.
  TableColumn JsonSchema(const schema::Schema& writer, const JsonValue& outer, int depth) {
    const std::vector<JsonValue>& choices = MemberOrNull(outer, "oneOf").items;
    const bool optional = choices.size() == 2 && MemberOrNull(choices[0], "type").text == "null";
    const JsonValue& chosen = optional ? choices[1] : outer;
    const JsonValue& node = writer.targets.contains(&chosen) ? *writer.targets.at(&chosen) : chosen;
    const std::string& kind = MemberOrNull(node, node.Find("connect.type") != nullptr ? "connect.type" : "type").text;
    TableColumn type = ConnectShapeOf(kind, MemberOrNull(node, "title").text, MemberOrNull(node, "connect.parameters"));
    if (Enters(type, ColumnType::kList, depth)) {
      type.children = {JsonSchema(writer, MemberOrNull(node, "items"), depth + 1)};
    }
    // Properties are in the order of a hash table.
    std::multimap<std::int64_t, TableColumn> fields;
    for (const auto& [name, property] : MemberOrNull(node, "properties").members) {
      if (!Enters(type, ColumnType::kStruct, depth)) break;
      const std::int64_t index = MemberOrNull(property, "connect.index").integer;
      fields.emplace(index, JsonSchema(writer, property, depth + 1))->second.field = name;
    }
    for (auto& [index, field] : fields) type.children.push_back(std::move(field));
    return Finish(std::move(type));
  }

  /// `digits` are those of a Protobuf field.
  TableColumn Parsed(const schema::Type& nullable, int depth, std::optional<schema::DecimalDigits> digits = {}) {
    const schema::Type& node = IsProtobufWrapper(nullable) ? *nullable.fields[0].type : nullable.WithoutNull();
    TableColumn type = digits && node.kind == schema::Kind::kRecord ? ConnectDecimal(*digits) : ConnectShapeOf(node);
    if (Enters(type, ColumnType::kList, depth)) type.children = {Parsed(*node.element, depth + 1, digits)};
    for (const schema::Field& field : node.fields) {
      if (!Enters(type, ColumnType::kStruct, depth)) break;
      type.children.emplace_back(Parsed(*field.type, depth + 1, field.digits)).field = field.name;
    }
    return Finish(std::move(type));
  }

 private:
  bool Enters(const TableColumn& type, ColumnType nested, int depth) {
    return type.type == nested && depth < kMaxConnectDepth && ++types_ <= kMaxConnectTypes;
  }

  TableColumn Finish(TableColumn type) {
    std::set<std::string> names;
    std::erase_if(type.children, [&names](const TableColumn& child) { return !names.insert(child.field).second; });
    // A repeated type also repeats its names.
    for (const std::string& name : names) types_ += static_cast<std::int64_t>(name.size() / sizeof(TableColumn));
    if (IsNested(type.type) && type.children.empty()) type.type = ColumnType::kString;
    type.placeholder = type.type == ColumnType::kString;
    return type;
  }

  std::int64_t types_ = 0;
};

}  // namespace

const JsonValue& MemberOrNull(const JsonValue& object, std::string_view name) {
  static const JsonValue kAbsent;
  const JsonValue* const member = object.Find(name);
  return member == nullptr ? kAbsent : *member;
}

bool IsProtobufWrapper(const schema::Type& type) {
  return type.name.starts_with("google.protobuf.") && type.field_indexes.size() == 1 && type.fields[0].name == "value";
}

TableColumn DescribeEmbeddedType(const JsonValue& embedded) { return ConnectTypeReader().Embedded(embedded, 0); }

TableColumn DescribeRegisteredType(const schema::Schema& writer, const schema::Type& type) {
  if (writer.language != schema::Language::kJson) return ConnectTypeReader().Parsed(type, 0);
  return ConnectTypeReader().JsonSchema(writer, writer.documents.back(), 0);
}

TableColumn DescribeUntypedRow(const JsonValue& row) {
  TableColumn type = ConnectType(ColumnType::kStruct);
  for (const auto& [name, value] : row.members) {
    if (value.kind == JsonValue::Kind::kNull || type.children.size() > kMaxTableColumns) continue;
    TableColumn& field = type.children.emplace_back();
    field.field = name;
    if (value.kind == JsonValue::Kind::kBool) field.type = ColumnType::kBoolean;
    if (value.kind == JsonValue::Kind::kInt) field.type = ColumnType::kInt64;
    if (value.kind == JsonValue::Kind::kNumber) field.type = ColumnType::kDouble;
  }
  return type;
}

TableColumn ColumnForConnectType(TableColumn type) {
  type.name = type.field;
  type.epoch_unit = EpochUnit::kNone;
  if (type.type == ColumnType::kDecimal) SetColumnType(type, DecimalColumnFor(type.precision, type.scale));
  for (TableColumn& child : type.children) child = ColumnForConnectType(std::move(child));
  return type;
}

}  // namespace lakestream
