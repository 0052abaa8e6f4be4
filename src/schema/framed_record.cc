#include "schema/framed_record.h"

#include "base/try.h"
#include "schema/avro_decoder.h"
#include "schema/byte_cursor.h"
#include "schema/json_writer.h"

namespace lakestream::schema {
namespace {

/// Null unless `bytes` start with the indexes of a message in `file`, whose nested messages are those of `numbering`.
const Type* TakeMessageIndexes(const Type& file, std::vector<const Type*> Type::* numbering, std::string_view& bytes) {
  std::int64_t count = 0;
  if (!TakeZigzag(bytes, &count) || count < 0 || file.nested.empty()) return nullptr;
  const Type* message = count == 0 ? file.nested[0] : &file;
  for (; count > 0; --count) {
    const std::vector<const Type*>& nested = message == &file ? file.nested : message->*numbering;
    std::int64_t index = 0;
    if (!TakeZigzag(bytes, &index) || static_cast<std::uint64_t>(index) >= nested.size()) return nullptr;
    message = nested[static_cast<std::size_t>(index)];
  }
  return message->map_entry ? nullptr : message;
}

}  // namespace

Result<FramedRecord> OpenFrame(const Schema& schema, std::string_view value) {
  const std::string_view rest = value.substr(FramePrefixOf(value).size());
  FramedRecord record{schema.root, rest};
  if (schema.language != Language::kProtobuf) return record;
  record.type = TakeMessageIndexes(*schema.root, &Type::nested, record.body);
  // Go's serializers count the entries of maps in a text. Their reading wins only where Java's cannot be right.
  FramedRecord other{nullptr, rest};
  other.type = TakeMessageIndexes(*schema.root, &Type::renumbered, other.body);
  if (other.type != nullptr && other.type != record.type &&
      (record.type == nullptr ||
       (!DescribesFields(*record.type, record.body) && DescribesFields(*other.type, other.body)))) {
    return other;
  }
  if (record.type != nullptr) return record;
  // KafkaJS omits the indexes. A message starts with a byte of at least 8, which as a count means four or more levels.
  const bool starts_message = rest.empty() || static_cast<unsigned char>(rest[0]) >= 8;
  if (starts_message && schema.root->nested.size() == 1) return FramedRecord{schema.root->nested[0], rest};
  return Corrupt("the record's message indexes are not in its Protobuf schema");
}

Status BodyDecoder::Decode(Language language, const FramedRecord& record, ValueVisitor& visitor) {
  if (language == Language::kProtobuf) return protobuf_.Decode(*record.type, record.body, visitor);
  if (record.type->kind == Kind::kBytes) {
    // Serializers write these without their length.
    VisitAvroBytes(*record.type, record.body, visitor);
    return OkStatus();
  }
  std::string_view rest = record.body;
  LS_TRY(DecodeAvro(*record.type, &rest, visitor));
  return rest.empty() ? OkStatus() : Corrupt("the record is longer than its Avro schema describes");
}

Result<std::string> BodyDecoder::ToJson(const Schema& schema, std::string_view value) {
  LS_ASSIGN(const FramedRecord record, OpenFrame(schema, value));
  if (schema.language == Language::kJson) {
    LS_ASSIGN(const JsonValue document, ParseJson(record.body, "record"));
    return DumpJson(document);
  }
  std::string json;
  JsonWriter writer;
  writer.Reset(&json);
  LS_TRY(Decode(schema.language, record, writer));
  if (!writer.problem().empty()) return Corrupt("a value " + writer.problem());
  return json;
}

}  // namespace lakestream::schema
