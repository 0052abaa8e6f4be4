#include "export/decode/key_shapes.h"

#include <algorithm>
#include <cstdint>

#include "export/decode/json_reader.h"

namespace lakestream {
namespace {

constexpr char kAnyKeyKind = '?';
constexpr std::size_t kMaxKeyKinds = 64;

char KindOfKeyMember(JsonToken token, std::string_view text) {
  if (token == JsonToken::kNumber) return text.find_first_of(".eE") == std::string_view::npos ? 'i' : 'f';
  if (token == JsonToken::kString) return 's';
  if (token == JsonToken::kBoolean) return 'b';
  return token == JsonToken::kNull ? kAnyKeyKind : 'o';
}

/// FNV-1a. Checkpoints store the result, so it must never change.
std::string HashOfKeyNames(std::string_view names) {
  std::uint32_t hash = 2'166'136'261;
  for (const char c : names) hash = (hash ^ static_cast<unsigned char>(c)) * 16'777'619;
  return std::to_string(hash);
}

}  // namespace

std::string ShapeOfKey(std::string_view key) {
  // Connect's StringConverter does not escape values, so only the first name is certain.
  if (key.starts_with("Struct{")) return HashOfKeyNames(key.substr(0, key.find('=')));
  if (!key.starts_with('{')) return "opaque";
  std::string names;
  std::string kinds;
  JsonReader reader;
  for (reader.Open(key); reader.NextMember();) {
    names.append(reader.text()).push_back('\0');
    const JsonToken token = reader.Next();
    if (kinds.size() < kMaxKeyKinds) kinds += KindOfKeyMember(token, reader.text());
    reader.Finish(token);
  }
  return reader.Close().empty() ? HashOfKeyNames(names) + ":" + kinds : "opaque";
}

bool AddKeyShape(const std::string& shape, std::vector<std::string>& shapes) {
  const auto agree = [](char a, char b) { return a == b || a == kAnyKeyKind || b == kAnyKeyKind; };
  for (std::string& known : shapes) {
    if (!std::ranges::equal(known, shape, agree)) continue;
    std::ranges::transform(known, shape, known.begin(), [](char a, char b) { return a == kAnyKeyKind ? b : a; });
    return false;
  }
  if (shapes.size() >= kMaxKeyShapes) return false;
  shapes.push_back(shape);
  return true;
}

}  // namespace lakestream
