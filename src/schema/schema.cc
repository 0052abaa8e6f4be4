#include "schema/schema.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <cstdlib>

#include "format/deep_json.h"

namespace lakestream::schema {
namespace {

constexpr std::array<std::string_view, 3> kLanguageNames = {"AVRO", "PROTOBUF", "JSON"};
constexpr std::array<std::string_view, 24> kKindNames = {
    "null",   "boolean", "int",     "long",    "float",    "double",   "bytes",  "string",
    "fixed",  "enum",    "array",   "map",     "record",   "union",    "uint32", "uint64",
    "sint32", "sint64",  "fixed32", "fixed64", "sfixed32", "sfixed64", "group",  "any"};

/// As digits without leading or trailing zeros, and an exponent.
void AppendCanonicalNumber(std::string_view text, std::string& out) {
  const auto is_mark = [](char c) { return c == 'e' || c == 'E'; };
  const auto mark = static_cast<std::size_t>(std::ranges::find_if(text, is_mark) - text.begin());
  std::string_view power = text.substr(std::min(mark + 1, text.size()));
  if (power.starts_with('+')) power.remove_prefix(1);
  std::int32_t given = 0;
  if (!power.empty() && std::from_chars(power.begin(), power.end(), given).ec != std::errc()) {
    out += text;
    return;
  }
  std::int64_t exponent = given;
  std::string digits;
  bool fraction = false;
  for (const char c : text.substr(0, mark)) {
    fraction = fraction || c == '.';
    if (c == '-' || c == '.') continue;
    if (c != '0' || !digits.empty()) digits += c;
    if (fraction) --exponent;
  }
  for (; digits.ends_with('0'); digits.pop_back()) ++exponent;
  if (digits.empty()) return out.push_back('0');
  if (text.starts_with('-')) out += '-';
  out.append(digits).append(1, 'e').append(std::to_string(exponent));
}

void AppendCanonicalDouble(const std::string& text, std::string& out) {
  // A double keeps 15 digits, and Java keeps an integer whole.
  const bool has_exponent = std::ranges::any_of(text, [](char c) { return c == 'e' || c == 'E'; });
  if (!has_exponent && (text.size() <= 15 || text.find('.') == std::string::npos)) {
    return AppendCanonicalNumber(text, out);
  }
  double real = 0;
  if (std::from_chars(text.data(), text.data() + text.size(), real).ec != std::errc()) {
    real = std::strtod(text.c_str(), nullptr);
  }
  if (std::isinf(real)) {
    // Java prints it as a string.
    out += real < 0 ? R"("-Infinity")" : R"("Infinity")";
    return;
  }
  char shortest[32];
  const char* const end = std::to_chars(shortest, std::end(shortest), real, std::chars_format::scientific).ptr;
  AppendCanonicalNumber(std::string_view(shortest, static_cast<std::size_t>(end - shortest)), out);
}

void AppendJsonString(const std::string& text, std::string& out) {
  const auto is_plain = [](char c) { return static_cast<unsigned char>(c) >= 0x20 && c != '"' && c != '\\'; };
  if (std::ranges::all_of(text, is_plain)) {
    out.append(1, '"').append(text).push_back('"');
  } else {
    out += DumpJson(JsonValue::String(text));
  }
}

void AppendCanonicalJson(const JsonValue& value, Reals reals, std::string& out) {
  using enum JsonValue::Kind;
  if (value.kind == kArray) {
    out += '[';
    for (const JsonValue& item : value.items) {
      if (&item != value.items.data()) out += ',';
      AppendCanonicalJson(item, reals, out);
    }
    out += ']';
  } else if (value.kind == kObject) {
    std::vector<const JsonMember*> sorted;
    sorted.reserve(value.members.size());
    for (const JsonMember& member : value.members) sorted.push_back(&member);
    std::ranges::sort(sorted, {}, &JsonMember::name);
    out += '{';
    for (const JsonMember* member : sorted) {
      if (member != sorted.front()) out += ',';
      AppendJsonString(member->name, out);
      out += ':';
      AppendCanonicalJson(member->value, reals, out);
    }
    out += '}';
  } else if (value.kind == kString) {
    AppendJsonString(value.text, out);
  } else if (reals == Reals::kAsWritten || (value.kind != kInt && value.kind != kNumber)) {
    out += DumpJson(value);
  } else if (value.kind == kInt) {
    AppendCanonicalNumber(std::to_string(value.integer), out);
  } else if (reals == Reals::kExact) {
    AppendCanonicalNumber(value.text, out);
  } else {
    AppendCanonicalDouble(value.text, out);
  }
}

Result<JsonValue> ParseCountedJson(std::string_view text, std::string_view object, JsonSyntax syntax,
                                   std::size_t* values_left) {
  bool quoted = false;
  for (std::size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    if (c == '"') quoted = !quoted;
    if (quoted && c == '\\') ++i;
    if (!quoted && c == '/') {
      const bool block = text.substr(i).starts_with("/*");
      i = block ? std::min(text.find("*/", i + 2), text.size()) + 1
                : std::min(text.find_first_of(std::string_view("\n\r\0", 3), i), text.size());
    }
    if (quoted || (c != ',' && c != '[' && c != '{')) continue;
    if (*values_left == 0) return InvalidArgument("the JSON has too many values").With("object", object);
    --*values_left;
  }
  Result<JsonValue> json = ParseDeepJson(text, object, kMaxSchemaJsonDepth, syntax);
  if (!json.ok()) return json.status().As(StatusCode::kInvalidArgument);
  return json;
}

}  // namespace

std::string_view LanguageName(Language language) { return kLanguageNames[static_cast<std::size_t>(language)]; }

std::optional<Language> FindLanguage(std::string_view name) {
  const auto* const found = std::ranges::find(kLanguageNames, name);
  if (found == kLanguageNames.end()) return std::nullopt;
  return static_cast<Language>(found - kLanguageNames.begin());
}

std::string_view KindName(Kind kind) { return kKindNames[static_cast<std::size_t>(kind)]; }

Result<JsonValue> ParseBoundedJson(std::string_view text, std::string_view object, std::size_t* values_left) {
  return ParseCountedJson(text, object, JsonSyntax::kStrict, values_left);
}

Result<JsonValue> ParseSchemaJson(std::string_view text, std::size_t* values_left) {
  return ParseCountedJson(text, "schema", JsonSyntax::kLenient, values_left);
}

JsonValue SortMembers(JsonValue value) {
  for (JsonValue& item : value.items) item = SortMembers(std::move(item));
  for (JsonMember& member : value.members) member.value = SortMembers(std::move(member.value));
  std::ranges::sort(value.members, {}, &JsonMember::name);
  return value;
}

std::string DumpCanonicalJson(const JsonValue& value, Reals reals) {
  std::string out;
  AppendCanonicalJson(value, reals, out);
  return out;
}

}  // namespace lakestream::schema
