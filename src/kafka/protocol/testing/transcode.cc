// The codec's side of tests/gateway/codec_test.py. Prints the name and versions of each message type as one line of
// JSON. Then answers each input line "NAME VERSION =BASE64" with the decoded fields and their encoding, or an error.

#include <algorithm>
#include <cstring>
#include <iostream>

#include "codec/base64.h"
#include "kafka/protocol/codec.h"
#include "kafka/protocol/testing/message_types.h"
#include "kafka/protocol/uuid.h"

namespace lakestream::kafka::protocol {
namespace {

void PrintStruct(FieldList fields, const void* object);

void PrintBytes(ByteSpan bytes) { std::cout << '"' << Base64Encode(bytes) << '"'; }

template <class T>
void PrintInteger(const void* value) {
  T number;
  std::memcpy(&number, value, sizeof(T));
  std::cout << std::to_string(number);
}

void PrintValue(const Field& field, const void* value) {
  switch (field.type) {
    case FieldType::kBool:
    case FieldType::kInt8: return PrintInteger<std::int8_t>(value);
    case FieldType::kInt16: return PrintInteger<std::int16_t>(value);
    case FieldType::kInt32: return PrintInteger<std::int32_t>(value);
    case FieldType::kInt64: return PrintInteger<std::int64_t>(value);
    case FieldType::kUuid: return PrintBytes(static_cast<const Uuid*>(value)->bytes);
    case FieldType::kString: return PrintBytes(AsBytes(*static_cast<const std::string*>(value)));
    case FieldType::kBytes: return PrintBytes(static_cast<const Buffer*>(value)->span());
    case FieldType::kChain: return PrintBytes(static_cast<const BufferChain*>(value)->Flatten().span());
    case FieldType::kStruct: return PrintStruct(field.fields, value);
  }
}

void PrintStruct(FieldList fields, const void* object) {
  for (const Field& field : fields) {
    std::cout << (&field == fields.first ? "{\"" : ",\"") << field.name << "\":";
    const void* value = static_cast<const char*>(object) + field.offset;
    if (field.optional != nullptr) value = field.optional->get(value);
    if (value == nullptr) {
      std::cout << "null";
    } else if (field.array == nullptr) {
      PrintValue(field, value);
    } else {
      const ArrayAccess::View elements = field.array->view(value);
      std::cout << '[';
      for (std::size_t i = 0; i < elements.size; ++i) {
        if (i > 0) std::cout << ',';
        PrintValue(field, static_cast<const char*>(elements.data) + i * field.array->element_size);
      }
      std::cout << ']';
    }
  }
  std::cout << '}';
}

void Transcode(const MessageType& type, std::int16_t version, const Buffer& body) {
  const std::shared_ptr<void> message = type.create();
  if (const Status status = internal::DecodeMessage(*type.layout, body, version, message.get()); !status.ok()) {
    std::cout << R"({"error":")" << status.message() << "\"}\n";
    return;
  }
  std::cout << R"({"fields":)";
  PrintStruct(type.layout->fields, message.get());
  std::cout << R"(,"encoded":)";
  PrintBytes(AsBytes(type.Encode(message.get(), version)));
  std::cout << "}\n";
}

}  // namespace
}  // namespace lakestream::kafka::protocol

int main() {
  using namespace lakestream;
  using namespace kafka::protocol;
  std::ios::sync_with_stdio(false);
  const std::vector<MessageType>& types = AllMessageTypes();
  for (const MessageType& type : types) {
    const VersionRange versions = type.layout->versions;
    std::cout << (&type == types.data() ? "{\"" : ",\"") << type.layout->name << "\":[" << versions.first << ','
              << versions.last << ']';
  }
  std::cout << "}\n";
  std::string name;
  std::int16_t version = 0;
  std::string text;
  while (std::cin >> name >> version >> text) {
    const auto type = std::ranges::find(types, name, [](const MessageType& t) { return t.layout->name; });
    if (type == types.end()) return 1;
    Transcode(*type, version, Buffer(Base64Decode(text.substr(1)).value()));
  }
}
