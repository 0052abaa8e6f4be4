#include "export/decode/field_identity.h"

#include <algorithm>
#include <set>
#include <string_view>

namespace lakestream {
namespace {

bool HasString(const std::vector<std::string>& strings, const std::string& text) {
  return std::ranges::find(strings, text) != strings.end();
}

bool HadName(const TableColumn& column, const std::string& name) {
  return column.field == name || column.latest_name() == name || HasString(column.aliases, name);
}

std::string_view MessageOfNumber(std::string_view number) { return number.substr(0, number.rfind('=')); }

using FieldRule = bool (*)(const TableColumn& field, const TableColumn& column);

bool HasSameNumber(const TableColumn& field, const TableColumn& column) {
  return !field.numbers.empty() && HasString(column.numbers, field.numbers[0]);
}

/// Numbers mean nothing between the different messages of one topic.
bool HasSameName(const TableColumn& field, const TableColumn& column) {
  return column.latest_name() == field.field &&
         (field.numbers.empty() ||
          std::ranges::count(column.numbers, MessageOfNumber(field.numbers[0]), MessageOfNumber) == 0);
}

bool HasEarlierName(const TableColumn& field, const TableColumn& column) {
  return field.numbers.empty() && HadName(column, field.field);
}

bool HasAliasedName(const TableColumn& field, const TableColumn& column) {
  return std::ranges::any_of(field.aliases, [&column](const std::string& alias) { return HadName(column, alias); });
}

}  // namespace

void SetFieldIdentity(const schema::Type& record, const schema::Field& field, TableColumn& column) {
  column.field = field.name;
  column.aliases = field.aliases;
  if (record.kind == schema::Kind::kUnion) {
    for (const std::string& alias : field.type->aliases) column.aliases.push_back(alias.substr(alias.rfind('.') + 1));
  }
  if (field.number != 0 && !record.map_entry) column.numbers = {record.name + "=" + std::to_string(field.number)};
}

std::vector<std::string> ResolveFields(const std::vector<TableColumn>& fields,
                                       const std::vector<TableColumn>& columns) {
  // A field's identity is in its first column.
  std::set<std::string_view> keys;
  std::vector<const TableColumn*> unclaimed;
  for (const TableColumn& column : columns) {
    if (keys.insert(column.field).second) unclaimed.push_back(&column);
  }
  std::vector<const TableColumn*> found(fields.size());
  for (const FieldRule rule : {HasSameNumber, HasSameName, HasEarlierName, HasAliasedName}) {
    for (std::size_t i = 0; i < fields.size(); ++i) {
      if (found[i] != nullptr) continue;
      const auto match = std::ranges::find_if(unclaimed, [&](const TableColumn* c) { return rule(fields[i], *c); });
      if (match == unclaimed.end()) continue;
      found[i] = *match;
      unclaimed.erase(match);
    }
  }
  std::vector<std::string> resolved;
  resolved.reserve(fields.size());  // `keys` points into it
  for (std::size_t i = 0; i < fields.size(); ++i) {
    std::string& key = resolved.emplace_back(found[i] != nullptr ? found[i]->field : fields[i].field);
    while (found[i] == nullptr && keys.contains(key)) key += '#';
    keys.insert(key);  // an imported Protobuf schema can repeat a name
  }
  return resolved;
}

bool LearnIdentity(const TableColumn& field, std::int32_t schema_id, TableColumn& column) {
  bool changed = false;
  const auto learn = [&changed](std::vector<std::string>& strings, const std::string& text) {
    if (HasString(strings, text)) return;
    strings.push_back(text);
    changed = true;
  };
  bool later = !HadName(column, field.field);
  if (!field.numbers.empty()) {
    learn(column.numbers, field.numbers[0]);
    if (schema_id > 0) later = schema_id > column.named_by;
    changed = changed || schema_id > column.named_by;
    column.named_by = std::max(column.named_by, schema_id);
  }
  // A column that several messages share keeps its name.
  if (later && column.latest_name() != field.field && column.numbers.size() <= 1) {
    if (!column.label.empty()) learn(column.aliases, column.label);
    column.label = field.field;
    changed = true;
  }
  for (const std::string& alias : field.aliases) {
    if (!HadName(column, alias)) learn(column.aliases, alias);
  }
  return changed;
}

}  // namespace lakestream
