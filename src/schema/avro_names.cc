#include "schema/avro_names.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>

namespace lakestream::schema {
namespace {

std::string StringMember(const JsonValue& json, std::string_view name, const std::string& otherwise) {
  const JsonValue* const value = json.Find(name);
  return value != nullptr && value->kind == JsonValue::Kind::kString ? value->text : otherwise;
}

/// Calls `visit` with each type that is directly inside `type`, while that returns true.
template <class Visit>
bool AllInnerTypes(JsonValue& type, Visit visit) {
  const std::string kind = StringMember(type, "type", "");
  for (auto& [name, value] : type.members) {
    const bool element = (kind == "array" && name == "items") || (kind == "map" && name == "values");
    if (element && !visit(value)) return false;
    if (name != "fields" || (kind != "record" && kind != "error")) continue;
    for (JsonValue& field : value.items) {
      const auto member = std::ranges::find(field.members, "type", &JsonMember::name);
      if (member != field.members.end() && !visit(member->value)) return false;
    }
  }
  return std::ranges::all_of(type.items, visit);
}

class AvroReorderer {
 public:
  /// Replaces each definition by its name.
  bool TakeDefinitions(JsonValue& type, const std::string& space) {
    const std::string kind = StringMember(type, "type", "");
    const bool defines = kind == "record" || kind == "error" || kind == "enum" || kind == "fixed";
    const std::string name =
        defines ? QualifyAvroName(StringMember(type, "name", ""), StringMember(type, "namespace", space)) : "";
    name_bytes_ += name.size();
    if (name.size() > kMaxAvroNameBytes || name_bytes_ > kMaxSchemaBytes) return false;
    const std::string own_space = AvroNamespaceOf(name);
    const std::string& inner_space = defines ? own_space : space;
    if (!AllInnerTypes(type, [&](JsonValue& inner) { return TakeDefinitions(inner, inner_space); })) return false;
    if (!defines) return true;
    JsonValue definition = std::exchange(type, JsonValue::String(inner_space.empty() ? "." + name : name));
    std::erase_if(definition.members, [](const JsonMember& m) { return m.name == "name" || m.name == "namespace"; });
    definition.Add("name", JsonValue::String(name.substr(name.rfind('.') + 1)));
    definition.Add("namespace", JsonValue::String(inner_space));
    if (const auto known = definitions_.find(name); known != definitions_.end()) return known->second == definition;
    definitions_.emplace(name, std::move(definition));
    return true;
  }

  bool PlaceDefinitions(JsonValue& type, const std::string& space, std::size_t depth) {
    if (depth > kMaxSchemaJsonDepth) return false;
    const std::string used = StringMember(type, "type", type.text);
    const bool builtin = FindAvroPrimitive(used) || (type.text.empty() && (used == "array" || used == "map"));
    auto found = builtin || used.empty() ? definitions_.end() : definitions_.find(QualifyAvroName(used, space));
    if (!builtin && found == definitions_.end()) found = definitions_.find(used);
    const bool places = found != definitions_.end() && found->second.kind != JsonValue::Kind::kNull;
    if (places) type = std::exchange(found->second, JsonValue());
    if (type.text.starts_with('.')) type.text.erase(0, 1);
    const std::string own_space = places ? AvroNamespaceOf(found->first) : std::string();
    return AllInnerTypes(
        type, [&](JsonValue& inner) { return PlaceDefinitions(inner, places ? own_space : space, depth + 1); });
  }

 private:
  std::map<std::string, JsonValue> definitions_;  // by full name; null once placed
  std::size_t name_bytes_ = 0;
};

}  // namespace

std::optional<Kind> FindAvroPrimitive(std::string_view name) {
  for (auto i = static_cast<int>(Kind::kNull); i <= static_cast<int>(Kind::kString); ++i) {
    if (KindName(static_cast<Kind>(i)) == name) return static_cast<Kind>(i);
  }
  return std::nullopt;
}

std::string QualifyAvroName(const std::string& name, const std::string& space) {
  if (name.starts_with('.')) return name.substr(1);
  return space.empty() || name.find('.') != std::string::npos ? name : space + "." + name;
}

std::string AvroNamespaceOf(const std::string& full_name) {
  const std::size_t dot = full_name.rfind('.');
  return dot == std::string::npos ? std::string() : full_name.substr(0, dot);
}

std::optional<JsonValue> DefineAtFirstUse(JsonValue schema) {
  AvroReorderer reorderer;
  if (!reorderer.TakeDefinitions(schema, "") || !reorderer.PlaceDefinitions(schema, "", 0)) return std::nullopt;
  return schema;
}

}  // namespace lakestream::schema
