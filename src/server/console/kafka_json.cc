#include "server/console/kafka_json.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/parse_number.h"
#include "base/try.h"
#include "codec/hex.h"
#include "kafka/protocol/codec.h"
#include "kafka/protocol/error_code.h"
#include "kafka/records/batch_builder.h"

namespace lakestream::server::console {
namespace {

using kafka::protocol::Field;
using kafka::protocol::FieldType;
using JsonKind = JsonValue::Kind;

Status InvalidField(const Field& field) { return InvalidArgument("invalid value").With("field", field.name); }

std::optional<std::string_view> TextOrNull(const JsonValue& object, std::string_view name) {
  const JsonValue* const value = object.Find(name);
  if (value == nullptr || value->kind != JsonKind::kString) return std::nullopt;
  return value->text;
}

/// From the member `name` as text, or from NAME_hex.
Result<std::optional<std::string>> BytesOfPart(const JsonValue& record, const std::string& name) {
  const std::optional<std::string_view> hex = TextOrNull(record, name + "_hex");
  if (!hex) return std::optional<std::string>(TextOrNull(record, name));
  Result<std::string> bytes = HexDecode(*hex);
  if (!bytes.ok()) return InvalidArgument("invalid value").With("field", name + "_hex");
  return std::optional(*std::move(bytes));
}

Result<Buffer> BatchOfRecord(const JsonValue& record, std::int64_t now_ms) {
  std::vector<kafka::RecordHeader> headers;
  if (const JsonValue* const given = record.Find("headers")) {
    for (const JsonValue& header : given->items) {
      headers.push_back({TextOrNull(header, "key").value_or(""), TextOrNull(header, "value")});
    }
  }
  LS_ASSIGN(const std::optional<std::string> key, BytesOfPart(record, "key"));
  LS_ASSIGN(const std::optional<std::string> value, BytesOfPart(record, "value"));
  kafka::BatchBuilder builder(Compression::kNone);
  LS_TRY(builder.Append(now_ms, key, value, headers));
  return builder.Finish();
}

// memcpy, because the object may be an enum.
template <class T>
Status StoreInteger(const JsonValue& json, const Field& field, void* value) {
  const std::string text = json.kind == JsonKind::kInt ? std::to_string(json.integer) : json.text;
  const auto narrow = ParseNumber<T>(text);
  if (!narrow) return InvalidField(field);
  std::memcpy(value, &*narrow, sizeof(T));
  return OkStatus();
}

template <class T>
std::int64_t LoadInteger(const void* value) {
  T narrow;
  std::memcpy(&narrow, value, sizeof(T));
  return narrow;
}

Status ValueFromJson(const JsonValue& json, const Field& field, std::int64_t now_ms, void* value) {
  switch (field.type) {
    case FieldType::kBool:
      if (json.kind != JsonKind::kBool) break;
      *static_cast<bool*>(value) = json.boolean;
      return OkStatus();
    case FieldType::kInt8: return StoreInteger<std::int8_t>(json, field, value);
    case FieldType::kInt16: return StoreInteger<std::int16_t>(json, field, value);
    case FieldType::kInt32: return StoreInteger<std::int32_t>(json, field, value);
    case FieldType::kInt64: return StoreInteger<std::int64_t>(json, field, value);
    case FieldType::kString:
      if (json.kind != JsonKind::kString || json.text.size() > kafka::protocol::kMaxStringBytes) break;
      *static_cast<std::string*>(value) = json.text;
      return OkStatus();
    case FieldType::kBytes: {
      if (const Result<std::string> bytes = HexDecode(json.text); json.kind == JsonKind::kString && bytes.ok()) {
        *static_cast<Buffer*>(value) = Buffer(std::string(*bytes));
        return OkStatus();
      }
      if (json.kind != JsonKind::kObject) break;
      LS_ASSIGN(*static_cast<Buffer*>(value), BatchOfRecord(json, now_ms));
      return OkStatus();
    }
    case FieldType::kStruct: return MessageFromJson(json, field.fields, now_ms, value);
    case FieldType::kUuid:
    case FieldType::kChain: break;
  }
  return InvalidField(field);
}

Status FieldFromJson(const JsonValue& json, const Field& field, std::int64_t now_ms, void* value) {
  if (field.optional != nullptr) value = field.optional->reset(value, json.kind != JsonKind::kNull);
  if (value == nullptr) return OkStatus();
  if (field.array == nullptr) return ValueFromJson(json, field, now_ms, value);
  if (json.kind != JsonKind::kArray) return InvalidField(field);
  char* const first = static_cast<char*>(field.array->reset(value, json.items.size()));
  for (std::size_t i = 0; i < json.items.size(); ++i) {
    LS_TRY(ValueFromJson(json.items[i], field, now_ms, first + i * field.array->element_size));
  }
  return OkStatus();
}

JsonValue ValueToJson(const Field& field, const void* value) {
  constexpr std::int64_t kMaxExact = std::int64_t{1} << 53;
  switch (field.type) {
    case FieldType::kBool: return JsonValue::Bool(*static_cast<const bool*>(value));
    case FieldType::kInt8: return JsonValue::Int(LoadInteger<std::int8_t>(value));
    case FieldType::kInt16: {
      const std::int64_t number = LoadInteger<std::int16_t>(value);
      if (!std::string_view(field.name).ends_with("error_code")) return JsonValue::Int(number);
      return JsonValue::String(ErrorName(static_cast<kafka::protocol::ErrorCode>(number)));
    }
    case FieldType::kInt32: return JsonValue::Int(LoadInteger<std::int32_t>(value));
    case FieldType::kInt64: {
      const std::int64_t number = LoadInteger<std::int64_t>(value);
      return number >= kMaxExact ? JsonValue::String(std::to_string(number)) : JsonValue::Int(number);
    }
    case FieldType::kString: return JsonValue::String(*static_cast<const std::string*>(value));
    case FieldType::kStruct: return MessageToJson(field.fields, value);
    case FieldType::kUuid:
    case FieldType::kBytes:
    case FieldType::kChain: break;
  }
  return JsonValue::Null();
}

JsonValue FieldToJson(const Field& field, const void* value) {
  if (field.optional != nullptr) value = field.optional->get(value);
  if (value == nullptr) return JsonValue::Null();
  if (field.array == nullptr) return ValueToJson(field, value);
  const kafka::protocol::ArrayAccess::View elements = field.array->view(value);
  JsonValue array = JsonValue::Array();
  for (std::size_t i = 0; i < elements.size; ++i) {
    array.Append(ValueToJson(field, static_cast<const char*>(elements.data) + i * field.array->element_size));
  }
  return array;
}

}  // namespace

Status MessageFromJson(const JsonValue& json, kafka::protocol::FieldList fields, std::int64_t now_ms, void* message) {
  if (json.kind != JsonKind::kObject) return InvalidArgument("expected a JSON object");
  for (const JsonMember& member : json.members) {
    const Field* const field =
        std::find_if(fields.begin(), fields.end(), [&member](const Field& one) { return one.name == member.name; });
    if (field == fields.end()) return InvalidArgument("unknown field").With("field", member.name.substr(0, 100));
    LS_TRY(FieldFromJson(member.value, *field, now_ms, static_cast<char*>(message) + field->offset));
  }
  return OkStatus();
}

JsonValue MessageToJson(kafka::protocol::FieldList fields, const void* message) {
  JsonValue json = JsonValue::Object();
  for (const Field& field : fields) {
    json.Add(field.name, FieldToJson(field, static_cast<const char*>(message) + field.offset));
  }
  return json;
}

}  // namespace lakestream::server::console
