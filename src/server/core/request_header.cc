#include "server/core/request_header.h"

#include <algorithm>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/utf8.h"

namespace lakestream::server {
namespace {

constexpr std::size_t kPrefixBytes = 8;
// Kafka defines none. Skipping millions of them would hold up the executor.
constexpr std::uint64_t kMaxHeaderTags = 1000;

std::int16_t Int16At(ByteSpan bytes, std::size_t at) {
  return static_cast<std::int16_t>(bytes[at] << 8 | bytes[at + 1]);
}

std::string AsValidUtf8(std::string_view text) {
  if (IsUtf8(text)) return std::string(text);
  std::string valid;
  while (!text.empty()) {
    const std::size_t length = Utf8Length(text);
    valid += length == 0 ? "\uFFFD" : text.substr(0, length);
    text.remove_prefix(std::max<std::size_t>(length, 1));
  }
  return valid;
}

Status SkipTaggedFields(ByteReader& reader) {
  LS_ASSIGN(std::uint64_t count, reader.ReadVarint64("tagged_fields"));
  if (count > kMaxHeaderTags) return InvalidArgument("too many tagged fields");
  for (; count > 0; --count) {
    LS_TRY(reader.ReadVarint64("tag").status());
    LS_ASSIGN(const std::uint64_t size, reader.ReadVarint64("tag_size"));
    LS_TRY(reader.ReadBytes(size, "tag_value").status());
  }
  return OkStatus();
}

Status MalformedHeader() { return InvalidArgument("malformed request header"); }

}  // namespace

Result<RequestPrefix> ParseRequestPrefix(ByteSpan frame) {
  if (frame.size() < kPrefixBytes) return MalformedHeader();
  ByteReader reader(frame.subspan(4), "request");
  return RequestPrefix{Int16At(frame, 0), Int16At(frame, 2), *reader.ReadInt32("correlation_id")};
}

Result<RequestHeader> ParseRequestHeader(ByteSpan frame, bool flexible) {
  if (frame.size() < kPrefixBytes + 2) return MalformedHeader();
  const std::int16_t length = std::max<std::int16_t>(Int16At(frame, kPrefixBytes), 0);  // negative: null
  ByteReader reader(frame.subspan(kPrefixBytes + 2), "request", kPrefixBytes + 2);
  const Result<ByteSpan> client_id = reader.ReadBytes(static_cast<std::uint64_t>(length), "client_id");
  if (!client_id.ok() || (flexible && !SkipTaggedFields(reader).ok())) return MalformedHeader();
  return RequestHeader{AsValidUtf8(AsText(*client_id)), reader.offset()};
}

}  // namespace lakestream::server
