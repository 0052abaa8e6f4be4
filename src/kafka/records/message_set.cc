#include "kafka/records/message_set.h"

#include <limits>
#include <string>
#include <utility>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "codec/compression/crc32.h"
#include "codec/compression/portable.h"

namespace lakestream::kafka {
namespace {

constexpr std::size_t kMessageMagicAt = 16;  // the first byte that the checksum covers
constexpr unsigned kMessageCodecBits = 0x07;

struct Message {
  ByteSpan bytes;
  int magic = 0;
  unsigned attributes = 0;
  std::int64_t timestamp_ms = -1;
  std::optional<std::string_view> key;
  std::optional<std::string_view> value;
};

Result<std::optional<std::string_view>> ReadNullable(ByteReader& reader, std::string_view field) {
  LS_ASSIGN(const std::int32_t length, reader.ReadInt32(field));
  if (length == -1) return std::optional<std::string_view>();
  if (length < 0) return reader.Fail("a length is below -1", field);
  LS_ASSIGN(const ByteSpan bytes, reader.ReadBytes(static_cast<std::uint64_t>(length), field));
  return std::optional<std::string_view>(AsText(bytes));
}

/// The message that begins `bytes`.
Result<Message> ParseMessage(ByteSpan bytes, const BatchSource& source) {
  ByteReader frame(bytes, source.object, source.offset);
  LS_TRY(frame.ReadInt64("offset").status());
  LS_ASSIGN(const std::int32_t size, frame.ReadInt32("message_size"));
  LS_ASSIGN(const ByteSpan body,
            frame.ReadBytes(size < 0 ? std::numeric_limits<std::uint64_t>::max() : static_cast<std::uint64_t>(size),
                            "message_size"));
  Message message;
  message.bytes = bytes.first(12 + body.size());
  ByteReader reader(body, source.object, source.offset + 12);
  LS_TRY(reader.ReadInt32("crc").status());
  LS_ASSIGN(const ByteSpan kind, reader.ReadBytes(2, "magic"));
  message.magic = kind[0];
  message.attributes = kind[1];
  if (message.magic > 1) return reader.Fail("unknown magic number", "magic");
  if (message.magic == 1) {
    LS_ASSIGN(message.timestamp_ms, reader.ReadInt64("timestamp"));
  }
  LS_ASSIGN(message.key, ReadNullable(reader, "key"));
  LS_ASSIGN(message.value, ReadNullable(reader, "value"));
  if (!reader.done()) return reader.Fail("bytes follow the last field of a record", "message_size");
  return message;
}

}  // namespace

Result<Buffer> UncompressMessages(ByteSpan message, int magic, Compression compression, const BatchSource& source) {
  if (source.portable && compression == Compression::kZstd) {
    return CorruptAt("Kafka consumers cannot decompress this batch", source.object, "attributes", source.offset)
        .With("reason", "zstd requires magic 2");
  }
  LS_ASSIGN(const Message outer, ParseMessage(message, source));
  ByteSpan compressed = AsBytes(outer.value.value_or(std::string_view()));
  std::string repaired;
  if (magic == 0 && compression == Compression::kLz4) {
    repaired = RepairLz4HeaderChecksum(compressed);
    compressed = AsBytes(repaired);
  }
  Result<Buffer> inside = DecompressRecords(compression, compressed, source);
  if (inside.ok()) return inside;
  return inside.status().With("object", source.object).With("field", "value").With("offset", source.offset);
}

Result<std::int32_t> CountMessages(ByteSpan message, int magic, Compression compression, const BatchSource& source) {
  if (compression == Compression::kNone) {
    LS_TRY(ParseMessage(message, source).status());
    return 1;
  }
  LS_ASSIGN(const Buffer inside, UncompressMessages(message, magic, compression, source));
  std::size_t at = 0;
  std::int32_t count = 0;
  while (at < inside.size()) {
    LS_ASSIGN(const Message one, ParseMessage(inside.span().subspan(at), source));
    at += one.bytes.size();
    ++count;
  }
  if (count == 0) return CorruptAt("a batch must hold a record", source.object, "value", source.offset);
  return count;
}

Result<BufferChain> AssignWrapperOffsets(const Buffer& message, const BatchHeader& header, std::int64_t offset,
                                         const BatchSource& source) {
  constexpr std::size_t kOffsetBytes = 8;
  LS_ASSIGN(const Buffer inside, UncompressMessages(message.span(), header.magic, header.compression, source));
  std::string renumbered;
  renumbered.reserve(inside.size());
  for (std::int64_t next = header.magic == 0 ? offset : 0; renumbered.size() < inside.size(); ++next) {
    LS_ASSIGN(const Message one, ParseMessage(inside.span().subspan(renumbered.size()), source));
    AppendInt64(renumbered, next);
    renumbered += AsText(one.bytes.subspan(kOffsetBytes));
  }
  // A wrapper has the offset of its last record.
  std::string prefix;
  AppendInt64(prefix, offset + header.record_count - 1);
  if (renumbered == inside.text()) {
    BufferChain chain{Buffer(std::move(prefix))};
    chain.Append(message.Slice(kOffsetBytes, message.size() - kOffsetBytes));
    return chain;
  }
  std::string value;
  LS_TRY(Compress(header.compression, AsBytes(renumbered), &value));
  LS_ASSIGN(const Message outer, ParseMessage(message.span(), source));
  const std::size_t value_length_at = message.size() - outer.value.value_or(std::string_view()).size() - 4;
  std::string covered(message.text().substr(kMessageMagicAt, value_length_at - kMessageMagicAt));
  AppendInt32(covered, static_cast<std::int32_t>(value.size()));
  covered += value;
  AppendInt32(prefix, static_cast<std::int32_t>(4 + covered.size()));
  AppendInt32(prefix, static_cast<std::int32_t>(Crc32(AsBytes(covered))));
  BufferChain chain{Buffer(std::move(prefix))};
  chain.Append(Buffer(std::move(covered)));
  return chain;
}

Status CheckMessageCrc(ByteSpan message, std::uint32_t crc, const BatchSource& source) {
  if (Crc32(message.subspan(kMessageMagicAt)) == crc) return OkStatus();
  return CorruptAt("the batch does not match its checksum", source.object, "crc", source.offset + 12);
}

Status ReadMessage(ByteSpan messages, const BatchHeader& outer, const BatchSource& source, std::size_t* at,
                   Record* record) {
  LS_ASSIGN(const Message message, ParseMessage(messages.subspan(*at), source));
  const bool inside = outer.compression != Compression::kNone;
  if (inside) {
    if ((message.attributes & kMessageCodecBits) != 0) {
      return CorruptAt("a compressed message is inside another", source.object, "attributes", source.offset);
    }
    LS_ASSIGN(const std::int32_t crc, ByteReader(message.bytes.subspan(12), source.object).ReadInt32("crc"));
    LS_TRY(CheckMessageCrc(message.bytes, static_cast<std::uint32_t>(crc), source));
  }
  record->key = message.key;
  record->value = message.value;
  record->headers.clear();
  record->timestamp_ms = outer.timestamp_type == TimestampType::kLogAppend ? outer.max_timestamp : message.timestamp_ms;
  *at += message.bytes.size();
  return OkStatus();
}

}  // namespace lakestream::kafka
