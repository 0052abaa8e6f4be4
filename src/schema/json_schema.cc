#include "schema/json_schema.h"

#include <algorithm>
#include <array>
#include <initializer_list>
#include <set>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "codec/utf8.h"

namespace lakestream::schema {
namespace {

using NodeKind = JsonValue::Kind;

constexpr std::size_t kMaxJsonSchemaNodes = 20'000;
constexpr std::size_t kMaxColumnNameBytes = 1024;
constexpr std::size_t kMaxBaseUriBytes = 4096;
constexpr int kMaxJsonTypeDepth = 64;

bool IsAmong(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::find(names, name) != names.end();
}

std::string_view TextOf(const JsonValue& node, std::string_view keyword) {
  const JsonValue* const value = node.Find(keyword);
  return value != nullptr && value->kind == NodeKind::kString ? std::string_view(value->text) : std::string_view();
}

std::string_view IdOf(const JsonValue& node) {
  const std::string_view id = TextOf(node, node.Find("$id") != nullptr ? "$id" : "id");
  return id.ends_with('#') ? id.substr(0, id.size() - 1) : id;
}

/// Decodes one step of a JSON pointer in a URI.
std::string UnescapePointerStep(std::string_view step) {
  std::string text;
  for (std::size_t i = 0; i < step.size(); ++i) {
    if (const auto byte = step[i] == '%' ? LeadingHex<std::uint8_t>(step.substr(i + 1)) : std::nullopt) {
      text += static_cast<char>(*byte);
      i += 2;
    } else if (step[i] == '~' && i + 1 < step.size()) {
      text += step[++i] == '1' ? '/' : '~';
    } else {
      text += step[i];
    }
  }
  return text;
}

bool IsValidOther(std::string_view keyword, const JsonValue& value) {
  const auto is_string = [](const JsonValue& item) { return item.kind == NodeKind::kString; };
  const auto is_type = [](const JsonValue& item) {
    return IsAmong(item.text, {"null", "boolean", "integer", "number", "string", "array", "object"});
  };
  if (keyword == "type")
    return value.kind == NodeKind::kArray ? std::ranges::all_of(value.items, is_type) : is_type(value);
  if (keyword == "required") return value.kind == NodeKind::kArray && std::ranges::all_of(value.items, is_string);
  if (keyword == "enum") return value.kind == NodeKind::kArray;
  return !IsAmong(keyword, {"$ref", "pattern", "format"}) || is_string(value);
}

/// The drafts that have a keyword. Those of 2019-09 and 2020-12 count as 8 and 9.
struct KeywordDrafts {
  std::string_view keyword;
  int first = 0;
  int last = 9;
};

constexpr KeywordDrafts kDraftKeywords[] = {{kBesideRef, 8},
                                            {"const", 6},
                                            {"contains", 6},
                                            {"propertyNames", 6},
                                            {"if", 7},
                                            {"minContains", 8},
                                            {"maxContains", 8},
                                            {"dependentRequired", 8},
                                            {"dependentSchemas", 8},
                                            {"prefixItems", 9},
                                            {"unevaluatedItems", 8},
                                            {"unevaluatedProperties", 8},
                                            {"dependencies", 4, 7}};

/// Confluent's registry takes a schema without $schema for draft 7.
int DraftOf(const JsonValue& document) {
  constexpr std::pair<std::string_view, int> kDrafts[] = {
      {"draft-04", 4}, {"draft-06", 6}, {"2019-09", 8}, {"2020-12", 9}};
  for (const auto& [name, draft] : kDrafts) {
    if (TextOf(document, "$schema").find(name) != std::string_view::npos) return draft;
  }
  return 7;
}

/// Checks the shape of every keyword, and finds the target of every $ref.
class JsonSchemaLinker {
 public:
  explicit JsonSchemaLinker(Schema& schema) : schema_(schema) {}

  Status AddDocument(const JsonValue& document, std::string_view name) {
    if (!name.empty()) resources_.emplace(name, &document);
    return Walk(document, &document);
  }

  Status Link() {
    while (!pending_.empty()) {
      auto [node, base] = pending_.back();
      pending_.pop_back();
      const std::string_view uri = TextOf(*node, "$ref");
      const std::size_t hash = std::min(uri.find('#'), uri.size());
      if (hash > 0) base = FindResource(uri.substr(0, hash), *base);
      const std::string_view fragment = uri.substr(std::min(hash + 1, uri.size()));
      const auto anchor = anchors_.find({base, fragment});
      const JsonValue* target = anchor == anchors_.end() ? nullptr : anchor->second;
      if (fragment.empty() || fragment.starts_with('/')) target = FollowPointer(base, fragment);
      if (target == nullptr) {
        static const JsonValue kAnything = JsonValue::Bool(true);
        target = &kAnything;
        flaws_.emplace(node, Flaw{"unresolved reference " + Printable(uri.substr(0, 200)), false});
      }
      schema_.targets.emplace(node, target);
      parts_.emplace_back(node, target);
      LS_TRY(Walk(*target, base));
    }
    if (!flaws_.empty()) ReportFlaws();
    const int draft = DraftOf(schema_.documents.back());
    for (const auto& [keyword, first, last] : kDraftKeywords) {
      if (!used_.contains(keyword)) continue;
      (draft >= first && draft <= last ? schema_.effective_keywords : schema_.ignored_keywords).insert(keyword);
    }
    return OkStatus();
  }

 private:
  struct Flaw {
    std::string what;
    bool malformed = true;
  };

  /// As in Java, a definition that nothing uses may be invalid.
  void ReportFlaws() {
    const std::multimap<const JsonValue*, const JsonValue*> parts(parts_.begin(), parts_.end());
    std::set<const JsonValue*> reached;
    for (std::vector<const JsonValue*> pending = {&schema_.documents.back()}; !pending.empty();) {
      const JsonValue* const node = pending.back();
      pending.pop_back();
      if (!reached.insert(node).second) continue;
      if (const auto flaw = flaws_.find(node); flaw != flaws_.end() && !schema_.malformed) {
        schema_.flaw = flaw->second.what;
        schema_.malformed = flaw->second.malformed;
      }
      for (auto [at, end] = parts.equal_range(node); at != end; ++at) pending.push_back(at->second);
    }
  }

  /// Indexes large objects, since a schema may have thousands of definitions and as many references to them.
  const JsonValue* FindMember(const JsonValue& object, std::string_view name) {
    if (object.members.size() < 16) return object.Find(name);
    const auto [index, fresh] = indexes_.try_emplace(&object);
    if (fresh) {
      for (const JsonMember& member : object.members) index->second.emplace(member.name, &member.value);
    }
    const auto found = index->second.find(name);
    return found == index->second.end() ? nullptr : found->second;
  }

  const JsonValue* FollowPointer(const JsonValue* node, std::string_view pointer) {
    while (node != nullptr && !pointer.empty()) {
      const std::size_t end = std::min(pointer.find('/', 1), pointer.size());
      const std::string step = UnescapePointerStep(pointer.substr(1, end - 1));
      pointer.remove_prefix(end);
      const std::size_t index = LeadingNumber(step, node->items.size());
      const JsonValue& parent = *node;
      node = index < parent.items.size() ? &parent.items[index] : FindMember(parent, step);
      // Confluent's registry takes the one for the other.
      if (node == nullptr && step == "$defs") node = FindMember(parent, "definitions");
    }
    return node;
  }

  const JsonValue* FindResource(std::string_view uri, const JsonValue& base) {
    const std::string_view relative = uri.starts_with("./") ? uri.substr(2) : uri;
    const auto [folder, fresh] = folders_.try_emplace(&base);
    if (fresh) folder->second = IdOf(base).substr(0, std::min(IdOf(base).rfind('/') + 1, kMaxBaseUriBytes));
    const std::string absolute = std::string(folder->second).append(relative);
    for (const std::string_view name : {std::string_view(absolute), uri, relative}) {
      const auto found = resources_.find(name);
      if (found != resources_.end()) return found->second;
    }
    return nullptr;
  }

  Status Walk(const JsonValue& node, const JsonValue* base) {
    if (!seen_.insert(&node).second) return OkStatus();
    if (seen_.size() > kMaxJsonSchemaNodes) return InvalidArgument("the schema has more than 20,000 subschemas");
    if (node.kind == NodeKind::kBool) return OkStatus();
    if (node.kind != NodeKind::kObject) flaws_.emplace(&node, Flaw{"invalid subschema, not an object or a boolean"});
    const std::string_view id = IdOf(node);
    if (id.starts_with('#')) {
      anchors_.emplace(std::pair(base, id.substr(1)), &node);
    } else if (!id.empty()) {
      // In later drafts, "id" means nothing.
      if (node.Find("$id") != nullptr) base = &node;
      resources_.emplace(id, &node);
    }
    for (const std::string_view keyword : {"$anchor", "$dynamicAnchor"}) {
      anchors_.emplace(std::pair(base, TextOf(node, keyword)), &node);
    }
    const bool refers = node.Find("$ref") != nullptr;
    for (const JsonMember& member : node.members) {
      const KeywordShape shape = ShapeOfKeyword(member.name);
      if (shape == KeywordShape::kUnknown) continue;
      LS_TRY(WalkKeyword(node, member, shape, base));
      used_.insert(member.name);
      if (refers && member.name != "$ref" && shape != KeywordShape::kDefinitions) used_.insert(kBesideRef);
    }
    if (refers) pending_.emplace_back(&node, base);
    return OkStatus();
  }

  Status WalkKeyword(const JsonValue& node, const JsonMember& keyword_and_value, KeywordShape shape,
                     const JsonValue* base) {
    const std::string& keyword = keyword_and_value.name;
    const JsonValue& value = keyword_and_value.value;
    const auto walk = [&](const JsonValue& part) {
      if (shape != KeywordShape::kDefinitions) parts_.emplace_back(&node, &part);
      return Walk(part, base);
    };
    bool valid = true;
    switch (shape) {
      case KeywordShape::kUnknown: break;
      case KeywordShape::kSchema: return walk(value);
      case KeywordShape::kSchemaOrList:
      case KeywordShape::kSchemaList:
        if (shape == KeywordShape::kSchemaOrList && value.kind != NodeKind::kArray) return walk(value);
        valid = value.kind == NodeKind::kArray;
        for (const JsonValue& item : value.items) LS_TRY(walk(item));
        break;
      case KeywordShape::kSchemaMap:
      case KeywordShape::kDefinitions:
        valid = value.kind == NodeKind::kObject || shape == KeywordShape::kDefinitions;
        for (const JsonMember& member : value.members) {
          if (keyword != "dependencies" || member.value.kind != NodeKind::kArray) LS_TRY(walk(member.value));
        }
        break;
      case KeywordShape::kNumber:
        valid = value.kind == NodeKind::kInt || value.kind == NodeKind::kNumber ||
                (value.kind == NodeKind::kBool && keyword.starts_with("exclusive"));
        break;
      case KeywordShape::kOther: valid = IsValidOther(keyword, value);
    }
    if (!valid) flaws_.emplace(&node, Flaw{"invalid value of the keyword " + keyword});
    return OkStatus();
  }

  Schema& schema_;
  std::map<std::string_view, const JsonValue*> resources_;
  std::map<std::pair<const JsonValue*, std::string_view>, const JsonValue*> anchors_;  // by resource and name
  std::vector<std::pair<const JsonValue*, const JsonValue*>> pending_;                 // a $ref and its resource
  std::vector<std::pair<const JsonValue*, const JsonValue*>> parts_;                   // a schema and one it applies
  std::map<const JsonValue*, Flaw> flaws_;
  std::set<const JsonValue*> seen_;
  std::map<const JsonValue*, std::map<std::string_view, const JsonValue*>> indexes_;
  std::map<const JsonValue*, std::string_view> folders_;  // of each resource's ID
  std::set<std::string_view> used_;                       // keywords
};

/// Derives the types that give a table its columns.
class JsonTypeBuilder {
 public:
  explicit JsonTypeBuilder(Schema& schema) : schema_(schema), any_(schema.AddType(Kind::kAny)) {}

  const Type* Build(const JsonValue& node, int depth) {
    if (depth > kMaxJsonTypeDepth) return &any_;
    const auto [entry, fresh] = built_.emplace(&node, &any_);
    if (fresh) entry->second = BuildNew(node, depth + 1);
    return entry->second;
  }

 private:
  /// The only type besides null that `node` allows; empty if it does not say, and "any" if there are several.
  static std::string_view DeclaredType(const JsonValue& node) {
    const JsonValue* const type = node.Find("type");
    if (type == nullptr) return node.Find("properties") != nullptr ? "object" : "";
    if (type->kind == NodeKind::kString) return type->text;
    std::string_view only = "null";
    for (const JsonValue& item : type->items) {
      if (item.text != "null") only = only == "null" ? std::string_view(item.text) : "any";
    }
    return only;
  }

  const Type* BuildNew(const JsonValue& node, int depth) {
    const std::string_view name = DeclaredType(node);
    if (name.empty() || name == "object") return BuildComposite(node, depth);
    Type& type = schema_.AddType(Kind::kAny);
    if (name == "null") type.kind = Kind::kNull;
    if (name == "boolean") type.kind = Kind::kBoolean;
    if (name == "integer") type.kind = Kind::kLong;
    if (name == "number") type.kind = Kind::kDouble;
    if (name == "string") {
      type.kind = Kind::kString;
      if (TextOf(node, "format") == "date") type.logical = Logical::kDate;
      if (TextOf(node, "format") == "date-time") type.logical = Logical::kTimestamp;
    }
    const JsonValue* const items = node.Find("items");
    if (name == "array" && items != nullptr && items->kind == NodeKind::kObject &&
        node.Find("prefixItems") == nullptr) {
      type.kind = Kind::kArray;
      type.element = Build(*items, depth);
    }
    return &type;
  }

  /// The types that `node` combines: its target, all of allOf, and the one alternative that is not null.
  std::vector<const Type*> Parts(const JsonValue& node, int depth) {
    std::vector<const Type*> parts;
    const auto target = schema_.targets.find(&node);
    if (target != schema_.targets.end()) parts.push_back(Build(*target->second, depth));
    for (const std::string_view keyword : {"allOf", "anyOf", "oneOf"}) {
      const JsonValue* const list = node.Find(keyword);
      if (list == nullptr) continue;
      const std::size_t before = parts.size();
      for (const JsonValue& item : list->items) {
        const Type* const part = Build(item, depth);
        if (part->kind != Kind::kNull) parts.push_back(part);
      }
      if (keyword != "allOf" && parts.size() > before + 1) parts.resize(before);
    }
    return parts;
  }

  const Type* BuildComposite(const JsonValue& node, int depth) {
    const std::vector<const Type*> parts = Parts(node, depth);
    const JsonValue* const properties = node.Find("properties");
    if (properties == nullptr && parts.size() == 1) return parts[0];
    Type& record = schema_.AddType(Kind::kRecord);
    std::set<std::string_view> names;
    const auto add = [&](const std::string& name, const Type* type) {
      if (name.size() <= kMaxColumnNameBytes && names.insert(name).second) record.fields.push_back(Field{name, type});
    };
    for (const Type* part : parts) {
      copied_ += part->fields.size();
      if (copied_ > kMaxSchemaElements) return &any_;
      for (const Field& field : part->fields) add(field.name, field.type);
    }
    if (properties != nullptr) {
      for (const JsonMember& member : properties->members) add(member.name, Build(member.value, depth));
    }
    return record.fields.empty() ? &any_ : &record;
  }

  Schema& schema_;
  const Type& any_;
  std::map<const JsonValue*, const Type*> built_;  // any_ while it is being built, which ends recursion
  std::size_t copied_ = 0;
};

/// The keywords by KeywordSlot. A comparison looks up millions of names, for which a real hash is too slow.
using KeywordTable = std::array<std::vector<std::pair<std::string_view, KeywordShape>>, 256>;

std::uint8_t KeywordSlot(std::string_view name) {
  if (name.empty()) return 0;
  return static_cast<std::uint8_t>(name.size() * 37 +
                                   static_cast<std::size_t>(name[name.size() / 4] * 5 + name.back()));
}

KeywordTable KeywordShapes() {
  using enum KeywordShape;
  KeywordTable shapes;
  const auto add = [&shapes](KeywordShape shape, std::initializer_list<std::string_view> keywords) {
    for (const std::string_view keyword : keywords) shapes[KeywordSlot(keyword)].emplace_back(keyword, shape);
  };
  add(kSchemaOrList, {"items"});
  add(kDefinitions, {"definitions", "$defs"});
  add(kSchemaMap, {"properties", "patternProperties", "dependencies", "dependentSchemas"});
  add(kSchemaList, {"allOf", "anyOf", "oneOf", "prefixItems"});
  add(kSchema, {"additionalProperties", "additionalItems", "contains", "propertyNames", "not", "if", "then", "else",
                "unevaluatedItems", "unevaluatedProperties"});
  add(kNumber, {"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "multipleOf", "minLength", "maxLength",
                "minItems", "maxItems", "minContains", "maxContains", "minProperties", "maxProperties"});
  add(kOther, {"type", "enum", "const", "required", "pattern", "format", "uniqueItems", "dependentRequired", "$ref",
               "$dynamicRef", "$recursiveRef"});
  return shapes;
}

}  // namespace

KeywordShape ShapeOfKeyword(std::string_view keyword) {
  static const KeywordTable kShapes = KeywordShapes();
  for (const auto& [name, shape] : kShapes[KeywordSlot(keyword)]) {
    if (name == keyword) return shape;
  }
  return KeywordShape::kUnknown;
}

Result<std::shared_ptr<const Schema>> ParseJsonSchema(std::string_view text, std::span<const Dependency> dependencies,
                                                      SchemaForms* forms) {
  auto schema = std::make_shared<Schema>(Language::kJson);
  JsonSchemaLinker linker(*schema);
  std::size_t values_left = kMaxSchemaJsonValues;
  for (const Dependency& dependency : dependencies) {
    LS_ASSIGN(JsonValue json, ParseSchemaJson(dependency.text, &values_left));
    const JsonValue& document = schema->documents.emplace_back(std::move(json));
    LS_TRY(linker.AddDocument(document, dependency.name).With("reference", dependency.name));
  }
  LS_ASSIGN(JsonValue json, ParseSchemaJson(text, &values_left));
  schema->units = kMaxSchemaJsonValues - values_left;
  if (forms != nullptr) {
    forms->compact = DumpJson(json);
    forms->notation = DumpCanonicalJson(json, Reals::kAsWritten);
    forms->canonical = DumpCanonicalJson(json, Reals::kExact);
  }
  const JsonValue& document = schema->documents.emplace_back(std::move(json));
  LS_TRY(linker.AddDocument(document, ""));
  LS_TRY(linker.Link());
  schema->root = JsonTypeBuilder(*schema).Build(document, 0);
  return std::shared_ptr<const Schema>(std::move(schema));
}

}  // namespace lakestream::schema
