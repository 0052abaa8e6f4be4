#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/buffer.h"
#include "lakestream/status.h"

// A pack holds small WAL objects, its members, each in a frame (docs/adr/0054). Zeros may stand between frames.

namespace lakestream {

inline constexpr std::string_view kPackSuffix = ".pack";
/// A frame's header: "LSPM", then the member's length and its CRC-32C as big-endian 32-bit numbers.
inline constexpr std::uint64_t kPackFrameBytes = 12;
/// Far above what a writer makes.
inline constexpr std::uint64_t kMaxPackBytes = std::uint64_t{128} << 20;

/// Where a member's own bytes are. Its frame's header is just before them.
struct PackMember {
  std::string pack;
  std::uint64_t offset = 0;
  std::uint64_t length = 0;

  std::uint64_t frame_offset() const { return offset - kPackFrameBytes; }
  std::uint64_t end() const { return offset + length; }
  /// {pack}@{offset}+{length}, as in an index record.
  std::string Location() const;
  /// Nothing for the location of an ordinary object.
  static std::optional<PackMember> Parse(std::string_view location);
};

/// The key in the WAL root that holds, or will hold, what an index record's location names.
std::string_view ObjectOfLocation(std::string_view location);

Buffer FramePackMember(const BufferChain& member);
/// The member in exactly one frame. Errors: corrupt.
Result<Buffer> UnframePackMember(const Buffer& frame, std::string_view location);

struct PackContents {
  struct Member {
    std::string location;
    Buffer bytes;
  };
  std::vector<Member> members;  ///< those that are intact
  Status damage;                ///< the first that was found
};
PackContents DecodePack(const std::string& name, const Buffer& pack);

}  // namespace lakestream
