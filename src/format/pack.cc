#include "format/pack.h"

#include <utility>

#include "base/parse_number.h"
#include "codec/byte_writer.h"
#include "codec/crc32c.h"

namespace lakestream {
namespace {

constexpr std::string_view kPackFrameMagic = "LSPM";

std::uint32_t PackWordAt(std::string_view bytes, std::size_t at) {
  std::uint32_t word = 0;
  for (const char byte : bytes.substr(at, 4)) word = word << 8 | static_cast<std::uint8_t>(byte);
  return word;
}

/// The length that the frame at the start of `bytes` declares, if it has a header and fits.
std::optional<std::uint64_t> FramedLength(std::string_view bytes) {
  if (bytes.size() < kPackFrameBytes || !bytes.starts_with(kPackFrameMagic)) return std::nullopt;
  const std::uint64_t length = PackWordAt(bytes, 4);
  return length <= bytes.size() - kPackFrameBytes ? std::optional(length) : std::nullopt;
}

}  // namespace

std::string PackMember::Location() const { return pack + "@" + std::to_string(offset) + "+" + std::to_string(length); }

std::optional<PackMember> PackMember::Parse(std::string_view location) {
  const std::size_t at = location.rfind('@');
  if (at == std::string_view::npos || !location.substr(0, at).ends_with(kPackSuffix)) return std::nullopt;
  const std::size_t plus = location.find('+', at);
  if (plus == std::string_view::npos) return std::nullopt;
  const auto offset = ParseNumber<std::uint32_t>(location.substr(at + 1, plus - at - 1));
  const auto length = ParseNumber<std::uint32_t>(location.substr(plus + 1));
  if (!offset || !length || *offset < kPackFrameBytes) return std::nullopt;
  return PackMember{std::string(location.substr(0, at)), *offset, *length};
}

std::string_view ObjectOfLocation(std::string_view location) {
  return PackMember::Parse(location) ? location.substr(0, location.rfind('@')) : location;
}

Buffer FramePackMember(const BufferChain& member) {
  std::uint32_t crc = 0;
  for (const Buffer& part : member.parts()) crc = Crc32c(part.span(), crc);
  std::string frame;
  frame.reserve(kPackFrameBytes + member.size());
  frame.append(kPackFrameMagic);
  AppendBigEndian(frame, member.size(), 4);
  AppendBigEndian(frame, crc, 4);
  for (const Buffer& part : member.parts()) frame.append(part.text());
  return Buffer(std::move(frame));
}

Result<Buffer> UnframePackMember(const Buffer& frame, std::string_view location) {
  const std::optional<std::uint64_t> length = FramedLength(frame.text());
  if (!length || kPackFrameBytes + *length != frame.size()) {
    return Corrupt("a member of a pack is truncated, or its frame is damaged").With("object", location);
  }
  Buffer member = frame.Slice(kPackFrameBytes, *length);
  if (Crc32c(member.span()) != PackWordAt(frame.text(), 8)) {
    return Corrupt("a member of a pack does not match its checksum").With("object", location);
  }
  return member;
}

PackContents DecodePack(const std::string& name, const Buffer& pack) {
  PackContents contents;
  const std::string_view bytes = pack.text();
  for (std::size_t at = bytes.find_first_not_of('\0'); at != std::string_view::npos;) {
    const std::optional<std::uint64_t> length = FramedLength(bytes.substr(at));
    if (!length) {
      if (contents.damage.ok())
        contents.damage = Corrupt("a frame of a pack is damaged").With("object", name).With("offset", at);
      break;
    }
    const PackMember member{name, at + kPackFrameBytes, *length};
    std::string location = member.Location();
    Result<Buffer> unframed = UnframePackMember(pack.Slice(at, kPackFrameBytes + *length), location);
    if (unframed.ok()) {
      contents.members.push_back(PackContents::Member{std::move(location), *std::move(unframed)});
    } else if (contents.damage.ok()) {
      contents.damage = unframed.status();
    }
    at = bytes.find_first_not_of('\0', member.end());
  }
  return contents;
}

}  // namespace lakestream
