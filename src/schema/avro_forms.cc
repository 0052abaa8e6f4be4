#include "schema/avro_forms.h"

#include <algorithm>
#include <initializer_list>
#include <set>
#include <utility>
#include <vector>

#include "format/deep_json.h"

namespace lakestream::schema {
namespace {

/// Rewrites {"type":"int"} as "int" wherever a type is expected.
void ShortenPrimitives(JsonValue& json) {
  for (JsonValue& item : json.items) ShortenPrimitives(item);
  for (JsonMember& member : json.members) {
    if (member.name == "type" || member.name == "items" || member.name == "values" || member.name == "fields") {
      ShortenPrimitives(member.value);
    }
  }
  const JsonValue* const type = json.members.size() == 1 ? json.Find("type") : nullptr;
  if (type != nullptr && type->kind == JsonValue::Kind::kString) json = JsonValue(*type);
}

std::string CanonicalText(const JsonValue& json) { return DumpCanonicalJson(json, Reals::kDouble); }
std::string CanonicalString(std::string_view text) { return CanonicalText(JsonValue::String(text)); }

/// Appends an item to an array that is open.
void AppendItem(const std::string& item, std::string& array) { array.append(array.size() > 1 ? "," : "").append(item); }

/// An object whose values are printed already, so that large ones are not copied as trees.
class CanonicalObject {
 public:
  /// Starts with the members of `json` that Java keeps as custom properties.
  CanonicalObject(const JsonValue& json, std::initializer_list<std::string_view> reserved) {
    members_.reserve(json.members.size() + 1);
    for (const JsonMember& member : json.members) {
      if (std::ranges::find(reserved, member.name) == reserved.end()) Add(member.name, CanonicalText(member.value));
    }
  }

  /// `name` outlives this.
  void Add(std::string_view name, std::string text) { members_.emplace_back(name, std::move(text)); }

  std::string Print() {
    std::ranges::sort(members_);
    std::string out = "{";
    for (const auto& [name, text] : members_) {
      out.append(out.size() > 1 ? "," : "").append(CanonicalString(name)).append(":").append(text);
    }
    out += '}';
    return out;
  }

 private:
  std::vector<std::pair<std::string_view, std::string>> members_;
};

CanonicalObject TypeProperties(const JsonValue& json) {
  return CanonicalObject(
      json, {"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"});
}

void AddDocAndAliases(const JsonValue& json, const std::vector<std::string>& aliases, CanonicalObject& out) {
  const JsonValue* const doc = json.Find("doc");
  if (doc != nullptr && doc->kind == JsonValue::Kind::kString && !doc->text.empty()) {
    out.Add("doc", CanonicalText(*doc));
  }
  if (aliases.empty()) return;
  std::string list = "[";
  for (const std::string_view alias : std::set<std::string_view>(aliases.begin(), aliases.end())) {
    AppendItem(CanonicalString(alias), list);
  }
  out.Add("aliases", list + "]");
}

/// Java reads the default "1.5" of a float or a double as a number.
std::string CanonicalDefault(const JsonValue& value, Kind kind) {
  if (value.kind != JsonValue::Kind::kString || (kind != Kind::kFloat && kind != Kind::kDouble)) {
    return CanonicalText(value);
  }
  const Result<JsonValue> number = ParseDeepJson(value.text.substr(0, 100), "default", 1, JsonSyntax::kLenient);
  const bool valid = number.ok() && (number->kind == JsonValue::Kind::kInt || number->kind == JsonValue::Kind::kNumber);
  return CanonicalText(valid ? *number : value);
}

/// Lists the named types in the order of their first use, and refers to them by their places in that list.
class AvroCanonicalizer {
 public:
  explicit AvroCanonicalizer(const AvroDefinitions& definitions) : definitions_(definitions) {}

  std::string Print(const JsonValue& json, const Type& type) {
    std::string text = Use(json, type);
    for (std::size_t next = 0; next < named_.size();) text += Define(*named_[next++]);
    return text;
  }

 private:
  std::string Use(const JsonValue& json, const Type& type) {
    if (!type.name.empty()) {
      const auto [place, fresh] = places_.emplace(&type, std::ssize(named_));
      if (fresh) named_.push_back(&type);
      return CanonicalText(JsonValue::Int(place->second));
    }
    if (type.kind == Kind::kUnion) {
      std::string branches = "[";
      for (std::size_t i = 0; i < type.fields.size(); ++i) {
        AppendItem(Use(json.items[i], *type.fields[i].type), branches);
      }
      branches += ']';
      return branches;
    }
    CanonicalObject out = TypeProperties(json);
    out.Add("type", CanonicalString(KindName(type.kind)));
    if (type.kind == Kind::kArray) out.Add("items", Use(*json.Find("items"), *type.element));
    if (type.kind == Kind::kMap) out.Add("values", Use(*json.Find("values"), *type.element->fields[1].type));
    return out.Print();
  }

  std::string Define(const Type& type) {
    const JsonValue& json = *definitions_.at(&type);
    CanonicalObject out = TypeProperties(json);
    out.Add("type", CanonicalText(*json.Find("type")));
    out.Add("name", CanonicalString(type.name));
    AddDocAndAliases(json, type.aliases, out);
    if (type.kind == Kind::kFixed) out.Add("size", CanonicalText(*json.Find("size")));
    if (type.kind == Kind::kEnum) out.Add("symbols", CanonicalText(*json.Find("symbols")));
    if (type.kind != Kind::kRecord) return out.Print();
    std::string fields = "[";
    const std::vector<JsonValue>& items = json.Find("fields")->items;
    for (std::size_t i = 0; i < items.size(); ++i) AppendItem(DefineField(items[i], type.fields[i]), fields);
    out.Add("fields", fields + "]");
    return out.Print();
  }

  std::string DefineField(const JsonValue& json, const Field& field) {
    CanonicalObject out(json, {"type", "doc", "aliases", "order", "default"});
    out.Add("type", Use(*json.Find("type"), *field.type));
    AddDocAndAliases(json, field.aliases, out);
    if (const JsonValue* const given = json.Find("order")) {
      std::string order = given->text;
      for (char& c : order) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
      if (order != "ascending") out.Add("order", CanonicalString(order));
    }
    if (field.has_default) out.Add("default", CanonicalDefault(*json.Find("default"), field.type->kind));
    return out.Print();
  }

  const AvroDefinitions& definitions_;
  std::vector<const Type*> named_;
  std::map<const Type*, std::int64_t> places_;
};

}  // namespace

std::string CanonicalAvro(const JsonValue& json, const Type& type, const AvroDefinitions& definitions) {
  return AvroCanonicalizer(definitions).Print(json, type);
}

std::string AvroNotation(JsonValue json) {
  ShortenPrimitives(json);
  return DumpCanonicalJson(json, Reals::kAsWritten);
}

}  // namespace lakestream::schema
