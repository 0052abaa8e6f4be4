#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

// Decimal numbers in text, and whether a type holds them exactly.

namespace lakestream {

using Int128 = __int128;

/// How well a type holds a value.
enum class Fit : std::uint8_t { kExact, kApproximate, kNone };

/// The parts of a number such as -12.50e3.
struct NumberText {
  std::string_view whole;
  std::string_view fraction;
  std::int64_t exponent = 0;
  std::uint64_t digits = 0;  ///< Those of `whole` and `fraction` as one integer, if there are at most 19.
  char sign = '\0';          ///< '+', '-' or none
  bool integer = false;      ///< written with neither a decimal mark nor an exponent

  bool has_leading_zero() const { return whole.size() > 1 && whole.front() == '0'; }
};

/// Returns false unless all of `text` is one number. `mark` is the decimal point or comma.
bool ParseNumberText(std::string_view text, char mark, NumberText* number);

/// Exact if the number is the double's shortest text, as 0.1 is, or its text with 17 digits, as 0.10000000000000001 is.
/// An integer beyond 2^53 does not fit at all, since it is probably an ID.
Fit NumberToDouble(const NumberText& number, double* out);

/// The number times 10^scale, rounded toward zero. Nothing fits that needs more than `max_digits` (at most 38), and
/// neither does a negative zero.
Fit ScaleNumber(const NumberText& number, int scale, int max_digits, Int128* out);

/// Nothing unless an int64 holds the number exactly.
std::optional<std::int64_t> NumberToInt64(const NumberText& number);

/// How many digits a decimal type needs before and after the point.
struct DecimalWidth {
  std::int64_t whole = 0;
  std::int64_t fraction = 0;
};
DecimalWidth WidthOfNumber(const NumberText& number);

/// Reads NaN, and Infinity, Inf and inf with or without a minus sign.
std::optional<double> ParseNonFinite(std::string_view text);

}  // namespace lakestream
