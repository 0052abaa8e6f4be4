#pragma once

#include <bit>
#include <cstdint>
#include <cstring>
#include <optional>
#include <string_view>

// Lexical helpers that the decoders and the inference share.

namespace lakestream {

/// Removes a leading UTF-8 byte order mark and one trailing line ending.
inline std::string_view StripLineFraming(std::string_view value) {
  if (value.starts_with("\xef\xbb\xbf")) value.remove_prefix(3);
  if (value.ends_with('\n')) value.remove_suffix(1);
  if (value.ends_with('\r')) value.remove_suffix(1);
  return value;
}

/// Removes leading and trailing spaces, tabs and line breaks.
inline std::string_view TrimWhitespace(std::string_view text) {
  const auto blank = [](char c) { return c == ' ' || c == '\t' || c == '\r' || c == '\n'; };
  while (!text.empty() && blank(text.front())) text.remove_prefix(1);
  while (!text.empty() && blank(text.back())) text.remove_suffix(1);
  return text;
}

inline bool IsAsciiDigit(char c) { return c >= '0' && c <= '9'; }

/// The first byte in [at, end) that is `a`, `b`, or less than `below` (at most 128); `end` if there is none.
inline const char* FindSpecialByte(const char* at, const char* end, char a, char b, unsigned char below) {
  constexpr std::uint64_t kOnes = 0x0101010101010101;
  // Sets the top bit of the lowest byte that is less than `limit`, and perhaps of higher ones.
  const auto less = [](std::uint64_t word, std::uint64_t limit) { return (word - kOnes * limit) & ~word; };
  for (; std::endian::native == std::endian::little && end - at >= 8; at += 8) {
    std::uint64_t word = 0;
    std::memcpy(&word, at, sizeof(word));
    const std::uint64_t hits = (less(word ^ (kOnes * static_cast<unsigned char>(a)), 1) |
                                less(word ^ (kOnes * static_cast<unsigned char>(b)), 1) | less(word, below)) &
                               (kOnes << 7);
    if (hits != 0) return at + std::countr_zero(hits) / 8;
  }
  while (at != end && *at != a && *at != b && static_cast<unsigned char>(*at) >= below) ++at;
  return at;
}

/// As IsUtf8, but skips ASCII a word at a time.
bool IsUtf8Value(std::string_view text);
inline constexpr std::string_view kNotUtf8 = "the value is not valid UTF-8";

/// Whether a field is null in a CSV column that is not a string.
bool IsCsvNull(std::string_view field);

/// Reads true and false, in lower case, upper case or capitalized.
std::optional<bool> ParseBooleanText(std::string_view text);

}  // namespace lakestream
