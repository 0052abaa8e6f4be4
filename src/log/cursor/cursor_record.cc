#include "log/cursor/cursor_record.h"

#include <limits>
#include <utility>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "codec/compression/compression.h"
#include "codec/crc32c.h"
#include "codec/utf8.h"

namespace lakestream {
namespace {

constexpr std::int32_t kCursorRecordVersion = 1;
constexpr std::size_t kChecksumBytes = 4;
constexpr std::size_t kCompressAboveBytes = 1024;

void AppendSized(std::string& out, std::string_view bytes) {
  AppendInt32(out, static_cast<std::int32_t>(bytes.size()));
  out += bytes;
}

Result<std::string> ReadSized(ByteReader& reader, std::string_view field) {
  LS_ASSIGN(const std::int32_t size, reader.ReadInt32(field));
  LS_ASSIGN(const ByteSpan bytes, reader.ReadBytes(static_cast<std::uint32_t>(size), field));
  return std::string(AsText(bytes));
}

Result<OffsetSet> ReadIndividual(ByteReader& reader, std::size_t max_bytes) {
  LS_ASSIGN(const ByteSpan codec, reader.ReadBytes(1, "compression"));
  const auto compression = static_cast<Compression>(codec[0]);
  if (compression != Compression::kNone && compression != Compression::kZstd) {
    return reader.Fail("unknown compression", "compression");
  }
  LS_ASSIGN(const ByteSpan stored, reader.ReadBytes(reader.remaining(), "bitmap"));
  const Result<Buffer> bytes = Decompress(compression, stored, max_bytes);
  if (!bytes.ok()) return bytes.status().As(StatusCode::kCorrupt).With("object", reader.object());
  ByteReader bitmap(bytes->span(), reader.object());
  LS_ASSIGN(OffsetSet set, OffsetSet::Decode(bitmap));
  if (!bitmap.done()) return bitmap.Fail("unexpected bytes after the bitmap", "bitmap");
  return set;
}

}  // namespace

void CursorState::Normalize() {
  if (individual.empty()) return;
  mark_delete = individual.NextMissing(mark_delete + 1) - 1;
  individual.RemoveBelow(mark_delete + 1);
  individual.Compact();
}

Status CheckCursorName(std::string_view name) {
  if (name.empty() || name.size() > kMaxCursorNameBytes) {
    return InvalidArgument("cursor name must be 1 to 255 bytes").With("bytes", name.size());
  }
  for (std::string_view rest = name; !rest.empty();) {
    const std::size_t length = Utf8Length(rest);
    if (length == 0 || rest[0] == '/' || IsControl(rest.substr(0, length))) {
      return InvalidArgument("cursor name must be UTF-8 without \"/\" or control characters")
          .With("cursor", Printable(name));
    }
    rest.remove_prefix(length);
  }
  return OkStatus();
}

Status CheckCursorProperties(const std::map<std::string, std::int64_t>& properties) {
  std::size_t bytes = 0;
  for (const auto& [name, value] : properties) bytes += sizeof(std::int32_t) + name.size() + sizeof(value);
  if (bytes <= kMaxCursorPropertyBytes) return OkStatus();
  return InvalidArgument("cursor properties are too large").With("bytes", bytes).With("limit", kMaxCursorPropertyBytes);
}

Result<Buffer> EncodeCursorRecord(std::string_view holder, const CursorState& state) {
  const std::string bitmap = state.individual.Encode();
  if (bitmap.size() > kMaxCursorBitmapBytes) {
    return ResourceExhausted("cursor has too many gaps between its acknowledgements")
        .With("bytes", bitmap.size())
        .With("limit", kMaxCursorBitmapBytes);
  }
  std::string out;
  AppendInt32(out, kCursorRecordVersion);
  AppendSized(out, holder);
  AppendInt64(out, state.mark_delete.value());
  AppendInt32(out, static_cast<std::int32_t>(state.properties.size()));
  for (const auto& [name, value] : state.properties) {
    AppendSized(out, name);
    AppendInt64(out, value);
  }
  const Compression compression = bitmap.size() > kCompressAboveBytes ? Compression::kZstd : Compression::kNone;
  out.push_back(static_cast<char>(compression));
  LS_TRY(Compress(compression, AsBytes(bitmap), &out));
  AppendBigEndian(out, Crc32c(AsBytes(out)), kChecksumBytes);
  return Buffer(std::move(out));
}

Result<CursorRecord> DecodeCursorRecord(ByteSpan value, std::string_view object, std::size_t max_bitmap_bytes) {
  if (value.size() < kChecksumBytes) return CorruptAt("cursor record is truncated", object, "checksum", 0);
  const ByteSpan body = value.first(value.size() - kChecksumBytes);
  ByteReader trailer(value.last(kChecksumBytes), object, body.size());
  LS_ASSIGN(const std::int32_t checksum, trailer.ReadInt32("checksum"));
  if (static_cast<std::uint32_t>(checksum) != Crc32c(body)) {
    return CorruptAt("cursor record checksum mismatch", object, "checksum", body.size());
  }
  ByteReader reader(body, object);
  LS_ASSIGN(const std::int32_t version, reader.ReadInt32("version"));
  if (version != kCursorRecordVersion) {
    return Unimplemented("cursor record has an unknown version").With("object", object).With("version", version);
  }
  CursorRecord record;
  LS_ASSIGN(record.holder, ReadSized(reader, "holder"));
  LS_ASSIGN(const std::int64_t mark, reader.ReadInt64("mark_delete"));
  if (mark < -1 || mark == std::numeric_limits<std::int64_t>::max()) {
    return reader.Fail("mark-delete offset is out of range", "mark_delete");
  }
  record.state.mark_delete = Offset(mark);
  LS_ASSIGN(const std::int32_t count, reader.ReadInt32("property_count"));
  if (count < 0) return reader.Fail("property count is negative", "property_count");
  for (std::int32_t i = 0; i < count; ++i) {
    LS_ASSIGN(std::string name, ReadSized(reader, "property_name"));
    LS_ASSIGN(record.state.properties[std::move(name)], reader.ReadInt64("property_value"));
  }
  LS_ASSIGN(record.state.individual, ReadIndividual(reader, max_bitmap_bytes));
  return record;
}

}  // namespace lakestream
