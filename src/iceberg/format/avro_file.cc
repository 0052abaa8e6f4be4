#include "iceberg/format/avro_file.h"

#include <zlib.h>

#include <utility>
#include <vector>

#include "base/try.h"
#include "codec/compression/compression.h"
#include "codec/varint.h"
#include "iceberg/format/table_metadata.h"
#include "schema/avro_decoder.h"
#include "schema/avro_schema.h"
#include "schema/byte_cursor.h"

namespace lakestream::iceberg {
namespace {

constexpr std::string_view kAvroMagic = "Obj\x01";
// Readers look for the marker only when they split a file, which nobody does with manifests.
constexpr std::string_view kSyncMarker = "\x9c\x4e\xd1\x07\xb3\x6a\xf2\x58\x81\xe5\x2d\xc9\x13\x7f\xaa\x36";
constexpr std::size_t kMaxAvroBlockBytes = std::size_t{64} << 20;
// Each takes over 100 bytes in memory.
constexpr std::size_t kMaxValuesPerRecord = 200'000;

/// Builds a JsonValue of the kinds of values that Iceberg's files have.
class TreeBuilder final : public schema::ValueVisitor {
 public:
  Result<JsonValue> Decode(const schema::Type& type, std::string_view* bytes) {
    values_ = 0;
    open_.clear();
    root_ = JsonValue();
    LS_TRY(schema::DecodeAvro(type, bytes, *this));
    if (values_ > kMaxValuesPerRecord) return ResourceExhausted("a record has too many values");
    return std::move(root_);
  }

  void Null() override { Add(JsonValue()); }
  void Integer(const schema::Type& type, std::int64_t value) override {
    Add(type.kind == schema::Kind::kBoolean ? JsonValue::Bool(value != 0) : JsonValue::Int(value));
  }
  void Decimal(const schema::Type& /*type*/, __int128 /*value*/) override { Null(); }
  void Real(const schema::Type& /*type*/, double /*value*/) override { Null(); }
  void Time(const schema::Type& /*type*/, std::int64_t /*seconds*/, std::int64_t /*nanos*/) override { Null(); }
  void Text(std::string_view text) override { Add(JsonValue::String(text)); }
  void Binary(std::string_view bytes) override { Text(bytes); }
  void Problem(std::string_view /*problem*/) override {}
  void Begin(const schema::Type& type) override {
    open_.push_back({&type, 0, type.element == nullptr ? JsonValue::Object() : JsonValue::Array()});
    open_.back().value.members.reserve(type.fields.size());
  }
  void Member(std::size_t index) override { open_.back().member = index; }
  void End() override {
    JsonValue value = std::move(open_.back().value);
    open_.pop_back();
    Add(std::move(value));
  }

 private:
  struct Container {
    const schema::Type* type;
    std::size_t member;
    JsonValue value;
  };

  void Add(JsonValue value) {
    if (++values_ > kMaxValuesPerRecord) return;
    if (open_.empty()) {
      root_ = std::move(value);
    } else if (Container& parent = open_.back(); parent.value.kind == JsonValue::Kind::kArray) {
      parent.value.Append(std::move(value));
    } else {
      parent.value.Add(parent.type->fields[parent.member].name, std::move(value));
    }
  }

  std::vector<Container> open_;
  JsonValue root_;
  std::size_t values_ = 0;
};

Result<Buffer> Inflate(std::string_view bytes) {
  z_stream stream{};
  if (inflateInit2(&stream, -MAX_WBITS) != Z_OK) return ResourceExhausted("not enough memory to decompress");
  stream.next_in = const_cast<Bytef*>(AsBytes(bytes).data());
  stream.avail_in = static_cast<uInt>(bytes.size());
  std::string out;
  int code = Z_OK;
  while (code == Z_OK && out.size() < kMaxAvroBlockBytes) {
    out.resize(out.size() + (64 << 10));
    stream.next_out = reinterpret_cast<Bytef*>(out.data() + stream.total_out);
    stream.avail_out = static_cast<uInt>(out.size() - stream.total_out);
    code = inflate(&stream, Z_NO_FLUSH);
  }
  out.resize(stream.total_out);
  inflateEnd(&stream);
  if (code == Z_STREAM_END) return Buffer(std::move(out));
  return Corrupt("an Avro block is damaged, or larger than 64 MiB");
}

Result<Buffer> DecompressBlock(std::string_view codec, std::string_view bytes) {
  constexpr std::size_t kSnappyChecksumBytes = 4;
  if (codec.empty() || codec == "null") return Buffer::CopyOf(bytes);
  if (codec == "deflate") return Inflate(bytes);
  if (codec == "zstandard") return Decompress(Compression::kZstd, AsBytes(bytes), kMaxAvroBlockBytes);
  if (codec != "snappy") return Unimplemented("unsupported Avro codec").With("codec", codec);
  bytes.remove_suffix(std::min(bytes.size(), kSnappyChecksumBytes));
  return Decompress(Compression::kSnappy, AsBytes(bytes), kMaxAvroBlockBytes);
}

Result<JsonValue> ReadContainer(std::string_view file, const std::function<Status(const JsonValue&)>& take) {
  static const auto kHeaderSchema = *schema::ParseAvroSchema(R"({"type":"map","values":"bytes"})");
  if (!file.starts_with(kAvroMagic)) return Corrupt("the file is not an Avro file");
  file.remove_prefix(kAvroMagic.size());
  TreeBuilder tree;
  LS_ASSIGN(const JsonValue pairs, tree.Decode(*kHeaderSchema->root, &file));
  JsonValue header = JsonValue::Object();
  for (const JsonValue& pair : pairs.items) header.Add(Member(pair, "key").text, Member(pair, "value"));
  const auto parsed = schema::ParseAvroSchema(Member(header, "avro.schema").text, {}, schema::LogicalTypes::kIgnore);
  if (!parsed.ok()) return parsed.status().As(StatusCode::kCorrupt);
  const Status truncated = Corrupt("an Avro file is truncated or has a damaged block");
  std::string_view sync;
  if (!schema::TakeBytes(file, kSyncMarker.size(), &sync)) return truncated;
  while (!file.empty()) {
    std::int64_t count = 0;
    std::int64_t size = 0;
    std::string_view stored;
    if (!schema::TakeZigzag(file, &count) || !schema::TakeZigzag(file, &size) ||
        !schema::TakeBytes(file, static_cast<std::uint64_t>(size), &stored) || !file.starts_with(sync)) {
      return truncated;
    }
    file.remove_prefix(sync.size());
    LS_ASSIGN(const Buffer block, DecompressBlock(Member(header, "avro.codec").text, stored));
    std::string_view records = block.text();
    if (count < 0 || count > std::ssize(records)) return truncated;
    for (; count > 0; --count) {
      LS_ASSIGN(const JsonValue record, tree.Decode(*(*parsed)->root, &records));
      LS_TRY(take(record));
    }
    if (!records.empty()) return truncated;
  }
  return header;
}

}  // namespace

void AppendAvroLong(std::string& out, std::int64_t value) {
  AppendVarint(out, static_cast<std::uint64_t>(value) << 1 ^ static_cast<std::uint64_t>(value >> 63));
}

void AppendAvroBytes(std::string& out, std::string_view bytes) {
  AppendAvroLong(out, std::ssize(bytes));
  out += bytes;
}

std::string EncodeAvroFile(const StringMap& header, std::int64_t count, std::string_view records) {
  std::string file(kAvroMagic);
  AppendAvroLong(file, std::ssize(header) + 1);
  AppendAvroBytes(file, "avro.codec");
  AppendAvroBytes(file, "null");
  for (const auto& [key, value] : header) {
    AppendAvroBytes(file, key);
    AppendAvroBytes(file, value);
  }
  AppendAvroLong(file, 0);
  file += kSyncMarker;
  if (count == 0) return file;
  AppendAvroLong(file, count);
  AppendAvroBytes(file, records);
  file += kSyncMarker;
  return file;
}

Result<JsonValue> ReadAvroFile(ByteSpan file, std::string_view object,
                               const std::function<Status(const JsonValue&)>& take) {
  Result<JsonValue> header = ReadContainer(AsText(file), take);
  if (!header.ok()) return header.status().With("file", object);
  return header;
}

}  // namespace lakestream::iceberg
