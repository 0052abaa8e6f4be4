#include "schema/value_encoder.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <limits>
#include <optional>
#include <set>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "codec/base64.h"

namespace lakestream::schema {
namespace {

constexpr std::size_t kMaxEncodedValues = 100'000;
constexpr std::size_t kMaxEncodedBytes = std::size_t{1} << 20;
constexpr std::int64_t kNanosPerSecond = 1'000'000'000;

Status Expected(std::string_view what) { return InvalidArgument("expected " + std::string(what)); }

std::string NumberText(const JsonValue& json) {
  return json.kind == JsonValue::Kind::kInt ? std::to_string(json.integer) : json.text;
}

/// Also from a string, as the key of a map and NaN are written.
template <class T>
Result<T> NumberOf(const JsonValue& json) {
  if (const auto number = ParseNumber<T>(NumberText(json))) return *number;
  return Expected(std::is_integral_v<T> ? "an integer that its type can hold" : "a number");
}

/// In nanoseconds since 1970. A timestamp ends with Z unless it is local.
Result<__int128> TimeOf(const JsonValue& json, Logical logical) {
  const bool date = logical == Logical::kDate;
  const std::string pattern = date ? "2026-01-31" : "2026-01-31T12:00:00";
  const char* const zone = logical == Logical::kTimestamp ? "Z" : "";
  const Status invalid = Expected("a value such as \"" + pattern + zone + "\"");
  std::string_view text = json.text;
  if (!text.ends_with(zone)) return invalid;
  if (*zone != '\0') text.remove_suffix(1);
  const std::string longest = pattern + (date ? "" : ".000000000");
  const auto digit = [](char c) { return c >= '0' && c <= '9'; };
  const auto fits = [&digit](char given, char wanted) { return digit(wanted) ? digit(given) : given == wanted; };
  if (text.size() < pattern.size() || !std::ranges::equal(text, longest.substr(0, text.size()), fits)) return invalid;
  const std::string whole =
      std::string(text).append(std::string_view("0000-00-00T00:00:00.000000000").substr(text.size()));
  const auto part = [&whole](std::size_t at, std::size_t size) { return std::stoi(whole.substr(at, size)); };
  const std::chrono::year_month_day day = std::chrono::year(part(0, 4)) / part(5, 2) / part(8, 2);
  if (!day.ok() || part(11, 2) > 23 || part(14, 2) > 59 || part(17, 2) > 59) return invalid;
  const __int128 days = std::chrono::sys_days(day).time_since_epoch().count();
  return (((days * 24 + part(11, 2)) * 60 + part(14, 2)) * 60 + part(17, 2)) * kNanosPerSecond + part(20, 9);
}

/// The unscaled value in two's complement, big-endian.
Result<std::string> DecimalOf(const JsonValue& json, const Type& type) {
  const Status invalid = Expected("a number with at most " + std::to_string(type.precision) + " digits, " +
                                  std::to_string(type.scale) + " of them after the point");
  std::string digits = NumberText(json);
  const bool negative = digits.starts_with('-');
  if (negative) digits.erase(0, 1);
  const std::size_t point = std::min(digits.find('.'), digits.size());
  digits.erase(point, 1);
  if (digits.empty() || digits.find_first_not_of("0123456789") != std::string::npos) return invalid;
  const std::size_t size = point + static_cast<std::size_t>(type.scale);
  if (digits.find_first_not_of('0', size) != std::string::npos) return invalid;
  digits.resize(size, '0');
  digits.erase(0, digits.find_first_not_of('0'));
  if (std::ssize(digits) > type.precision) return invalid;
  std::string bytes(std::max(type.size, digits.size() / 2 + 2), '\0');
  for (const char digit : digits) {
    int carry = negative ? '0' - digit : digit - '0';
    for (auto byte = bytes.rbegin(); byte != bytes.rend(); ++byte, carry >>= 8) {
      carry += static_cast<unsigned char>(*byte) * 10;
      *byte = static_cast<char>(carry);
    }
  }
  std::size_t spare = 0;
  const auto repeats_sign = [&bytes](std::size_t i) {
    return bytes[i] == ((bytes[i + 1] & 0x80) != 0 ? '\xff' : '\0');
  };
  while (bytes.size() - spare > std::max<std::size_t>(type.size, 1) && repeats_sign(spare)) ++spare;
  return bytes.substr(spare);
}

Result<std::string> BytesOf(const JsonValue& json, const Type& type) {
  if (type.logical == Logical::kDecimal) return DecimalOf(json, type);
  if (json.kind != JsonValue::Kind::kString) return Expected("a string");
  if (type.kind == Kind::kString) return json.text;
  const Result<std::string> bytes = Base64Decode(json.text);
  return bytes.ok() ? bytes : Expected("Base64");
}

/// Of an integer, a boolean, an enum or an Avro time.
Result<std::int64_t> IntegerOf(const JsonValue& json, const Type& type) {
  if (type.logical != Logical::kNone) {
    LS_ASSIGN(const __int128 nanos, TimeOf(json, type.logical));
    const bool date = type.logical == Logical::kDate;
    const __int128 tick = date ? 86'400 * kNanosPerSecond : kNanosPerSecond / type.ticks_per_second;
    const auto ticks = static_cast<std::int64_t>(nanos / tick);
    if (ticks * tick != nanos) return Expected("a time that its type can hold without rounding");
    return ticks;
  }
  const auto widen = [](const auto& number) -> Result<std::int64_t> {
    LS_TRY(number.status());
    return static_cast<std::int64_t>(*number);
  };
  switch (type.kind) {
    case Kind::kBoolean:
      if (json.kind != JsonValue::Kind::kBool && json.text != "true" && json.text != "false") break;
      return json.boolean || json.text == "true" ? 1 : 0;
    case Kind::kEnum:
      for (const auto& [number, symbol] : type.symbols) {
        if (symbol == json.text) return number;
      }
      return Expected("a symbol of " + type.name);
    case Kind::kInt:
    case Kind::kSint32:
    case Kind::kSfixed32: return widen(NumberOf<std::int32_t>(json));
    case Kind::kUint32:
    case Kind::kFixed32: return widen(NumberOf<std::uint32_t>(json));
    case Kind::kUint64:
    case Kind::kFixed64: return widen(NumberOf<std::uint64_t>(json));
    case Kind::kFloat: {
      LS_ASSIGN(const float real, NumberOf<float>(json));
      return std::bit_cast<std::int32_t>(real);
    }
    case Kind::kDouble: {
      LS_ASSIGN(const double real, NumberOf<double>(json));
      return std::bit_cast<std::int64_t>(real);
    }
    default: return NumberOf<std::int64_t>(json);
  }
  return Expected("true or false");
}

void PutVarint(std::uint64_t value, std::string& out) {
  for (; value >= 0x80; value >>= 7) out += static_cast<char>(value | 0x80);
  out += static_cast<char>(value);
}

void PutZigzag(std::int64_t value, std::string& out) {
  PutVarint((static_cast<std::uint64_t>(value) << 1) ^ static_cast<std::uint64_t>(value >> 63), out);
}

void PutLittleEndian(std::int64_t value, int bytes, std::string& out) {
  for (int i = 0; i < bytes; ++i) out += static_cast<char>(value >> (8 * i));
}

/// 0 for a varint.
int FixedWidthOf(Kind kind) {
  if (kind == Kind::kFloat || kind == Kind::kFixed32 || kind == Kind::kSfixed32) return 4;
  return kind == Kind::kDouble || kind == Kind::kFixed64 || kind == Kind::kSfixed64 ? 8 : 0;
}

/// The items of an array, or the entries of a map as records.
Result<std::vector<JsonValue>> ElementsOf(const JsonValue& json, const Type& type) {
  if (type.kind == Kind::kArray) {
    if (json.kind != JsonValue::Kind::kArray) return Expected("an array");
    return json.items;
  }
  if (json.kind != JsonValue::Kind::kObject || type.element->fields.size() != 2) return Expected("an object");
  std::vector<JsonValue> entries;
  for (const JsonMember& member : json.members) {
    entries.push_back(JsonValue::Object());
    entries.back().Add(type.element->fields[0].name, JsonValue::String(member.name));
    entries.back().Add(type.element->fields[1].name, member.value);
  }
  return entries;
}

/// Calls `visit` with each field and its value, which is null if it is absent. An error names only the innermost
/// field; `named` records that it has one.
template <class Visit>
Status ForEachField(const JsonValue& json, const Type& type, bool& named, const Visit& visit) {
  if (json.kind != JsonValue::Kind::kObject) return Expected("an object");
  std::map<std::string_view, const JsonValue*> left;
  for (const JsonMember& member : json.members) left.emplace(member.name, &member.value);
  const JsonValue absent;
  for (const Field& field : type.fields) {
    const auto given = left.extract(field.name);
    Status visited = visit(field, given ? *given.mapped() : absent);
    if (visited.ok()) continue;
    if (std::exchange(named, true)) return visited;
    return InvalidArgument("field " + field.name.substr(0, 200) + ": " + std::string(visited.message()));
  }
  if (left.empty()) return OkStatus();
  return InvalidArgument("the schema has no field " + std::string(left.begin()->first.substr(0, 200)));
}

/// Each visited field counts, so that many short values of a wide type cannot take long.
class ValueEncoder {
 public:
  Status Avro(const JsonValue& json, const Type& type, std::string& out) {
    LS_TRY(Step(out));
    switch (type.kind) {
      case Kind::kNull: return json.kind == JsonValue::Kind::kNull ? OkStatus() : Expected("null");
      case Kind::kUnion: return AvroUnion(json, type, out);
      case Kind::kRecord:
        return ForEachField(json, type, field_named_,
                            [&](const Field& field, const JsonValue& value) { return Avro(value, *field.type, out); });
      case Kind::kArray:
      case Kind::kMap: {
        LS_ASSIGN(const std::vector<JsonValue> elements, ElementsOf(json, type));
        if (!elements.empty()) PutZigzag(std::ssize(elements), out);
        for (const JsonValue& element : elements) LS_TRY(Avro(element, *type.element, out));
        out += '\0';
        return OkStatus();
      }
      case Kind::kString:
      case Kind::kBytes:
      case Kind::kFixed: {
        if (type.size > kMaxEncodedBytes) return Expected("a shorter type");
        LS_ASSIGN(const std::string bytes, BytesOf(json, type));
        if (type.kind != Kind::kFixed) PutZigzag(std::ssize(bytes), out);
        if (type.kind == Kind::kFixed && bytes.size() != type.size)
          return Expected(std::to_string(type.size) + " bytes");
        out += bytes;
        return OkStatus();
      }
      default: break;
    }
    LS_ASSIGN(const std::int64_t number, IntegerOf(json, type));
    const int width = type.kind == Kind::kBoolean ? 1 : FixedWidthOf(type.kind);
    width == 0 ? PutZigzag(number, out) : PutLittleEndian(number, width, out);
    return OkStatus();
  }

  Status Message(const JsonValue& json, const Type& type, std::string& out) {
    if (type.logical == Logical::kTimestamp) {
      LS_ASSIGN(const __int128 time, TimeOf(json, type.logical));
      const auto nanos = static_cast<std::int64_t>((time % kNanosPerSecond + kNanosPerSecond) % kNanosPerSecond);
      const auto seconds = static_cast<std::int64_t>((time - nanos) / kNanosPerSecond);
      LS_TRY(ProtobufField(JsonValue::Int(seconds), *type.fields[0].type, 1, out));
      return ProtobufField(JsonValue::Int(nanos), *type.fields[1].type, 2, out);
    }
    std::set<int> oneofs;
    return ForEachField(json, type, field_named_, [&](const Field& field, const JsonValue& value) {
      if (value.kind == JsonValue::Kind::kNull) return field.required ? Expected("a value") : Step(out);
      if (field.oneof >= 0 && !oneofs.insert(field.oneof).second) return Expected("only one field of its oneof");
      return ProtobufField(value, *field.type, field.number, out);
    });
  }

 private:
  Status Step(const std::string& out) {
    if (++steps_ <= kMaxEncodedValues && out.size() <= kMaxEncodedBytes) return OkStatus();
    return InvalidArgument("the value is too large to encode here");
  }

  Status AvroUnion(const JsonValue& json, const Type& type, std::string& out) {
    const bool null = json.kind == JsonValue::Kind::kNull;
    const bool named = !null && type.element == nullptr;
    const auto branch = std::ranges::find_if(type.fields, [&](const Field& one) {
      if (named) return json.members.size() == 1 && json.members[0].name == one.name;
      return null == (one.type->kind == Kind::kNull);
    });
    if (branch == type.fields.end()) return Expected("an object with one member, named after a type of the union");
    PutZigzag(branch - type.fields.begin(), out);
    return Avro(named ? json.members[0].value : json, *branch->type, out);
  }

  /// Repeated fields are not packed, which every parser accepts.
  Status ProtobufField(const JsonValue& json, const Type& type, std::uint32_t number, std::string& out) {
    LS_TRY(Step(out));
    const auto tag = [&](int wire_type) { PutVarint((std::uint64_t{number} << 3) + wire_type, out); };
    if (type.kind == Kind::kGroup) return InvalidArgument("groups cannot be encoded here");
    if (type.kind == Kind::kArray || type.kind == Kind::kMap) {
      LS_ASSIGN(const std::vector<JsonValue> elements, ElementsOf(json, type));
      for (const JsonValue& element : elements) LS_TRY(ProtobufField(element, *type.element, number, out));
    } else if (type.kind == Kind::kRecord || type.kind == Kind::kString || type.kind == Kind::kBytes) {
      Result<std::string> bytes = type.kind == Kind::kRecord ? std::string() : BytesOf(json, type);
      LS_TRY(type.kind == Kind::kRecord ? Message(json, type, *bytes) : bytes.status());
      tag(2);
      PutVarint(bytes->size(), out);
      out += *bytes;
    } else {
      LS_ASSIGN(const std::int64_t value, IntegerOf(json, type));
      const int width = FixedWidthOf(type.kind);
      tag(width == 0 ? 0 : (width == 4 ? 5 : 1));
      if (width != 0) {
        PutLittleEndian(value, width, out);
      } else if (type.kind == Kind::kSint32 || type.kind == Kind::kSint64) {
        PutZigzag(value, out);
      } else {
        PutVarint(static_cast<std::uint64_t>(value), out);
      }
    }
    return OkStatus();
  }

  std::size_t steps_ = 0;
  bool field_named_ = false;
};

}  // namespace

Result<std::string> EncodeFramedValue(const Schema& schema, std::int32_t id, std::string_view json) {
  std::size_t values_left = kMaxEncodedValues;
  LS_TRY(ParseBoundedJson(json, "value", &values_left).status());
  // A record of a schema that contains itself ends where its JSON does, so this limit of depth bounds the recursion.
  const Result<JsonValue> value = ParseJson(json, "value");
  if (!value.ok()) return value.status().As(StatusCode::kInvalidArgument);
  std::string out(1, '\0');
  for (int shift = 24; shift >= 0; shift -= 8) out += static_cast<char>(id >> shift);
  if (schema.language == Language::kJson) return out.append(json);
  if (schema.language == Language::kAvro) {
    LS_TRY(ValueEncoder().Avro(*value, *schema.root, out));
    return out;
  }
  if (schema.root->nested.empty()) return InvalidArgument("the schema has no message");
  out += '\0';  // the indexes of the first message
  LS_TRY(ValueEncoder().Message(*value, *schema.root->nested[0], out));
  return out;
}

}  // namespace lakestream::schema
