#pragma once

#include <charconv>
#include <concepts>
#include <cstddef>
#include <optional>
#include <string_view>

// Numbers as programs write them: no spaces, no plus sign, and a minus sign only for signed types. A number that its
// type cannot hold is rejected. base/words.h parses numbers as people type them.

namespace lakestream {

/// The decimal number that is all of `text`.
template <class Number>
std::optional<Number> ParseNumber(std::string_view text) {
  Number number{};
  const auto [rest, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || rest != text.data() + text.size()) return std::nullopt;
  return number;
}

/// The decimal number that `text` starts with, or `otherwise`.
template <class Number>
Number LeadingNumber(std::string_view text, Number otherwise = 0) {
  std::from_chars(text.data(), text.data() + text.size(), otherwise);
  return otherwise;
}

/// The number that the first `digits` characters of `text` spell in hexadecimal.
template <std::unsigned_integral Number>
std::optional<Number> LeadingHex(std::string_view text, std::size_t digits = 2 * sizeof(Number)) {
  if (text.size() < digits) return std::nullopt;
  Number number = 0;
  const auto [rest, error] = std::from_chars(text.data(), text.data() + digits, number, 16);
  if (error != std::errc() || rest != text.data() + digits) return std::nullopt;
  return number;
}

}  // namespace lakestream
