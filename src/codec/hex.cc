#include "codec/hex.h"

#include <cstdint>

#include "base/parse_number.h"

namespace lakestream {

std::string HexEncode(ByteSpan bytes) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  std::string text;
  text.reserve(2 * bytes.size());
  for (const std::uint8_t byte : bytes) text += {kDigits[byte >> 4], kDigits[byte & 15]};
  return text;
}

Result<std::string> HexDecode(std::string_view text) {
  if (text.size() % 2 != 0) return Corrupt("hexadecimal text has an odd length");
  std::string bytes;
  for (std::size_t at = 0; at < text.size(); at += 2) {
    const auto byte = LeadingHex<std::uint8_t>(text.substr(at));
    if (!byte) return Corrupt("hexadecimal text contains an invalid character").With("offset", at);
    bytes += static_cast<char>(*byte);
  }
  return bytes;
}

}  // namespace lakestream
