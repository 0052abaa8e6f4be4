#include "iceberg/column_names.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>
#include <vector>

#include "format/log_records.h"

namespace lakestream::iceberg {
namespace {

/// The member of an object, constant if that is. Null if there is none.
template <class Json>
Json* PartNamed(Json& object, std::string_view name) {
  const auto found = std::ranges::find(object.members, name, &JsonMember::name);
  return found == object.members.end() ? nullptr : &found->value;
}

/// The fields of the struct that `type` is, or that its lists and maps hold. Null for any other type.
template <class Json>
Json* FieldsWithin(Json& type) {
  for (const char* role : {"type", "element", "value"}) {
    Json* const inner = PartNamed(type, role);
    if (inner != nullptr && inner->kind == JsonValue::Kind::kObject) return FieldsWithin(*inner);
  }
  return PartNamed(type, "fields");
}

const std::string& NameOfField(const JsonValue& field) { return Member(field, "name").text; }
std::int64_t IdOfField(const JsonValue& field) { return Member(field, "id").integer; }

void RenameField(JsonValue& field, const std::string& name) {
  if (JsonValue* const slot = PartNamed(field, "name")) slot->text = name;
}

void AddFieldNames(const JsonValue& parent, const std::vector<TableColumn>& columns, JsonValue& names) {
  const JsonValue* const fields = FieldsWithin(parent);
  if (fields == nullptr) return;
  for (const JsonValue& field : fields->items) {
    const auto found = std::ranges::find(columns, NameOfField(field), &TableColumn::name);
    if (found == columns.end()) continue;
    names.Add(std::to_string(IdOfField(field)), JsonValue::String(found->name));
    const TableColumn* inner = &*found;
    while (inner->type == ColumnType::kList) inner = &ContentOf(*inner);
    AddFieldNames(field, inner->children, names);
  }
}

/// Gives the fields in `fixed` those names. Any other field that has one of them gets a suffix.
void AssignFieldNames(std::vector<JsonValue>& fields, const std::map<std::int64_t, std::string>& fixed) {
  std::set<std::string> taken;
  std::set<std::string> all;
  for (JsonValue& field : fields) {
    if (const auto name = fixed.find(IdOfField(field)); name != fixed.end()) {
      RenameField(field, name->second);
      taken.insert(AsciiLowercase(name->second));
    }
    all.insert(AsciiLowercase(NameOfField(field)));
  }
  for (JsonValue& field : fields) {
    if (fixed.contains(IdOfField(field)) || !taken.contains(AsciiLowercase(NameOfField(field)))) continue;
    std::string name = NameOfField(field);
    for (int n = 2; !all.insert(AsciiLowercase(name)).second; ++n) name = NameOfField(field) + "_" + std::to_string(n);
    RenameField(field, name);
  }
}

void ApplyOwnNames(JsonValue& parent, const std::map<std::int64_t, std::string>& names) {
  JsonValue* const fields = FieldsWithin(parent);
  if (fields == nullptr) return;
  AssignFieldNames(fields->items, names);
  for (JsonValue& field : fields->items) ApplyOwnNames(field, names);
}

/// `own` and `stored` are what `parent` was derived from, and differ only in names.
void ApplyEngineNames(JsonValue& parent, const JsonValue& own, const JsonValue& stored) {
  JsonValue* const fields = FieldsWithin(parent);
  const JsonValue* const own_fields = FieldsWithin(own);
  if (fields == nullptr || own_fields == nullptr) return;
  std::map<std::int64_t, std::string> fixed;
  for (std::size_t i = 0; i < own_fields->items.size(); ++i) {
    const JsonValue& ours = own_fields->items[i];
    const JsonValue& theirs = FieldsWithin(stored)->items[i];
    auto field = std::ranges::find(fields->items, IdOfField(ours), IdOfField);
    if (field == fields->items.end()) field = std::ranges::find(fields->items, NameOfField(ours), NameOfField);
    if (field == fields->items.end()) continue;
    if (NameOfField(ours) != NameOfField(theirs)) fixed[IdOfField(*field)] = NameOfField(theirs);
    ApplyEngineNames(*field, ours, theirs);
  }
  AssignFieldNames(fields->items, fixed);
}

}  // namespace

std::string EncodeFieldNames(const JsonValue& schema, const TableSchema& ours) {
  const auto named = [](const char* name) { return TableColumn{name, name, ColumnType::kString, {}}; };
  std::vector<TableColumn> columns = ours.columns;
  for (const char* name : {"partition", "offset", "timestamp", "key"}) columns.push_back(named(name));
  columns.push_back(TableColumn{"headers", "headers", ColumnType::kStruct, {named("key"), named("value")}});
  if (ours.format == ValueFormat::kBinary || ours.format == ValueFormat::kText) columns.push_back(named("value"));
  for (const char* name : {"raw_value", "parse_error"}) {
    if (ours.format != ValueFormat::kBinary) columns.push_back(named(name));
  }
  JsonValue names = JsonValue::Object();
  AddFieldNames(schema, columns, names);
  return DumpJson(names);
}

void RestoreOwnNames(TableMetadata& metadata) {
  metadata.own_schema.reset();
  const Result<JsonValue> json = ParseJson(Member(metadata.properties(), kNamesProperty).text, metadata.file);
  if (!json.ok()) return;
  std::map<std::int64_t, std::string> names;
  for (const JsonMember& pair : json->members) names[ParseDecimal(pair.name).value_or(0)] = pair.value.text;
  JsonValue schema = metadata.schema();
  ApplyOwnNames(schema, names);
  if (schema != metadata.schema()) metadata.own_schema = std::move(schema);
}

JsonValue WithEngineNames(JsonValue schema, const TableMetadata& metadata) {
  if (metadata.own_schema) ApplyEngineNames(schema, *metadata.own_schema, metadata.stored_schema());
  return schema;
}

}  // namespace lakestream::iceberg
