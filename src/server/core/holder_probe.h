#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

// What another machine sends to the gateway that holds a bucket, in place of a Kafka request or a TLS handshake
// (docs/format/journal.md).

namespace lakestream::server {

/// No Kafka frame or TLS record begins with it.
inline constexpr std::string_view kProbePrefix = "LKSP";
inline constexpr std::string_view kProbeResponse = "holder\n";
/// From a holder that is about to close its port. Earlier releases read only the first line.
inline constexpr std::string_view kLeavingResponse = "holder\nleaving\n";
inline constexpr std::size_t kMaxProbeBytes = 512;

struct HolderProbe {
  enum class Kind : char {
    kAble = 'a',      ///< the sender is a standby that can read the journal
    kUnable = 'u',    ///< one that cannot
    kReplaced = 'r',  ///< the sender has taken over
  };

  Kind kind = Kind::kAble;
  std::string holder;   ///< its ID in the journal, which only those know who can read the bucket
  std::string standby;  ///< names the object with the sender's addresses

  std::string Encode() const {
    return std::string(kProbePrefix) + static_cast<char>(kind) + holder + " " + standby + "\n";
  }

  static std::optional<HolderProbe> Decode(std::string_view text) {
    const std::size_t ids = kProbePrefix.size() + 1;
    const std::size_t space = text.find(' ', ids);
    if (!text.starts_with(kProbePrefix) || !text.ends_with('\n') || space == std::string_view::npos)
      return std::nullopt;
    return HolderProbe{static_cast<Kind>(text[ids - 1]), std::string(text.substr(ids, space - ids)),
                       std::string(text.substr(space + 1, text.size() - space - 2))};
  }
};

}  // namespace lakestream::server
