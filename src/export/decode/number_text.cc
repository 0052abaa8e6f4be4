#include "export/decode/number_text.h"

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>
#include <limits>

#include "export/decode/value_text.h"

namespace lakestream {
namespace {

// Far beyond every type, and beyond the number of digits in any record.
constexpr std::int64_t kMaxExponent = 1'000'000'000'000;
// Any number with this many digits survives a round trip through a normal double.
constexpr std::int64_t kSafeDoubleDigits = 15;
constexpr std::int64_t kMaxExactDoubleInteger = std::int64_t{1} << 53;
constexpr std::int64_t kMaxDoubleDigits = 17;
// The highest power of ten that a double holds exactly.
constexpr std::int64_t kMaxExactPower = 22;

template <class Number>
constexpr std::array<Number, kMaxExactPower + 1> kPowersOfTen = [] {
  std::array<Number, kMaxExactPower + 1> powers{1};
  for (std::size_t i = 1; i < powers.size(); ++i) powers[i] = 10 * powers[i - 1];
  return powers;
}();

/// The digits from the first to the last that is not zero. The number is `head` followed by `tail`, times 10^exponent.
struct SignificantDigits {
  explicit SignificantDigits(const NumberText& number) : head(number.whole), tail(number.fraction) {
    while (tail.ends_with('0')) tail.remove_suffix(1);
    exponent = number.exponent - std::ssize(tail);
    while (head.starts_with('0')) head.remove_prefix(1);
    for (; tail.empty() && head.ends_with('0'); ++exponent) head.remove_suffix(1);
    while (head.empty() && tail.starts_with('0')) tail.remove_prefix(1);
  }

  std::int64_t size() const { return std::ssize(head) + std::ssize(tail); }
  char operator[](std::int64_t index) const {
    const auto at = static_cast<std::size_t>(index);
    return at < head.size() ? head[at] : tail[at - head.size()];
  }

  std::string_view head;
  std::string_view tail;
  std::int64_t exponent = 0;
};

/// The value of the eight bytes at `at`, if all are digits.
inline std::optional<std::uint64_t> ReadEightDigits(const char* at) {
  std::uint64_t word = 0;
  std::memcpy(&word, at, sizeof(word));
  word ^= 0x3030303030303030;
  const bool digits = ((word | (word + 0x0606060606060606)) & 0xf0f0f0f0f0f0f0f0) == 0;
  if (std::endian::native != std::endian::little || !digits) return std::nullopt;
  // Joins neighbors into groups of two, four and eight digits.
  word = (word * 10 + (word >> 8)) & 0x00ff00ff00ff00ff;
  word = (word * 100 + (word >> 16)) & 0x0000ffff0000ffff;
  return (word * 10'000 + (word >> 32)) & 0xffffffff;
}

/// Also appends the digits to `value`, which wraps around.
inline std::string_view TakeDigits(const char** at, const char* end, std::uint64_t* value) {
  const char* const start = *at;
  const char* next = start;
  std::uint64_t sum = *value;
  for (; end - next >= 8; next += 8) {
    const std::optional<std::uint64_t> eight = ReadEightDigits(next);
    if (!eight) break;
    sum = sum * 100'000'000 + *eight;
  }
  for (; next != end && IsAsciiDigit(*next); ++next) sum = sum * 10 + static_cast<std::uint64_t>(*next - '0');
  *value = sum;
  *at = next;
  return std::string_view(start, static_cast<std::size_t>(next - start));
}

/// Finds the double whose shortest text is digits / 10^scale, without printing it. Returns false if there is none or in
/// any doubt. Programs print most fractions this way, with 16 or 17 digits. Requires: 0 < digits < 10^17.
bool IsShortestDouble(std::uint64_t digits, std::size_t scale, double* out) {
  constexpr std::uint64_t kLeadingBit = std::uint64_t{1} << 52;
  // The estimate is mantissa / 2^shift, and at most one step from the nearest double.
  auto bits = std::bit_cast<std::uint64_t>(static_cast<double>(digits) / kPowersOfTen<double>[scale]);
  const std::uint64_t mantissa = kLeadingBit | (bits % kLeadingBit);
  const int shift = 1075 - static_cast<int>(bits >> 52);
  // Steps change their size at a power of two.
  if (shift < 0 || shift > 100 || mantissa < kLeadingBit + 2 || mantissa > 2 * kLeadingBit - 2) return false;
  // Distances are in units of 1 / (10^scale * 2^shift).
  const Int128 step = kPowersOfTen<Int128>[scale];
  const Int128 last_digit = Int128{1} << shift;
  Int128 error = (Int128{digits} << shift) - mantissa * step;
  const int correction = (2 * error > step ? 1 : 0) - (2 * error < -step ? 1 : 0);
  bits += static_cast<std::uint64_t>(correction);
  error -= correction * step;
  *out = std::bit_cast<double>(bits);
  // The double must be the nearest to the number, and the number the nearest of its length to the double.
  if (2 * (error < 0 ? -error : error) >= std::min(step, last_digit)) return false;
  // The two nearest shorter numbers must belong to other doubles.
  const Int128 shorter = error - (digits % 10) * last_digit;
  return 2 * shorter < -step && 2 * (shorter + 10 * last_digit) > step;
}

/// Whether a positive `value` has these significant digits in its shortest text, or in that with `precision`.
template <class... Precision>
bool HasDigits(double value, std::string_view digits, Precision... precision) {
  std::array<char, 32> text;  // d.ddde+dd
  char* first = text.data();
  char* last = std::to_chars(first, first + text.size(), value, std::chars_format::scientific, precision...).ptr;
  if (first[1] == '.') *++first = text[0];
  last = std::find(first, last, 'e');
  while (last[-1] == '0') --last;
  return std::string_view(first, last) == digits;
}

/// The general case of NumberToDouble, without the sign.
Fit DigitsToDouble(const SignificantDigits& digits, double* out) {
  *out = 0;
  if (digits.size() == 0) return Fit::kExact;
  // No double needs more than 17 digits, so the rest only refine an approximation.
  constexpr std::size_t kMaxDigits = 40;
  std::array<char, 64> text;
  std::size_t size = digits.head.copy(text.data(), kMaxDigits);
  size += digits.tail.copy(text.data() + size, kMaxDigits - size);
  text[size] = 'e';
  const std::int64_t exponent = digits.exponent + digits.size() - static_cast<std::int64_t>(size);
  const char* const end = std::to_chars(text.data() + size + 1, text.data() + text.size(), exponent).ptr;
  if (std::from_chars(text.data(), end, *out).ec != std::errc() || *out == 0) return Fit::kNone;
  if (digits.size() <= kSafeDoubleDigits && std::isnormal(*out)) return Fit::kExact;
  const std::string_view written(text.data(), size);
  const bool printed = HasDigits(*out, written) || HasDigits(*out, written, int{kMaxDoubleDigits} - 1);
  return printed ? Fit::kExact : Fit::kApproximate;
}

}  // namespace

bool ParseNumberText(std::string_view text, char mark, NumberText* number) {
  const char* at = text.data();
  const char* const end = at + text.size();
  *number = NumberText();
  if (at != end && (*at == '-' || *at == '+')) number->sign = *at++;
  number->whole = TakeDigits(&at, end, &number->digits);
  number->integer = at == end;
  if (at != end && *at == mark) number->fraction = TakeDigits(&++at, end, &number->digits);
  if (number->whole.empty() && number->fraction.empty()) return false;
  if (at == end) return true;
  if (*at != 'e' && *at != 'E') return false;
  const bool negative = ++at != end && *at == '-';
  if (at != end && (*at == '-' || *at == '+')) ++at;
  const char* const first = at;
  for (; at != end && IsAsciiDigit(*at); ++at)
    number->exponent = std::min(number->exponent * 10 + (*at - '0'), kMaxExponent);
  if (negative) number->exponent = -number->exponent;
  return at == end && at != first;
}

Fit NumberToDouble(const NumberText& number, double* out) {
  Fit fit = Fit::kExact;
  const std::int64_t scale = std::ssize(number.fraction) - number.exponent;
  const bool small = scale >= 0 && scale <= kMaxExactPower && number.whole.size() + number.fraction.size() <= 19;
  if (small && number.digits < kPowersOfTen<Int128>[kSafeDoubleDigits]) {
    // Both operands are exact, so the quotient is correctly rounded.
    *out = static_cast<double>(number.digits) / kPowersOfTen<double>[static_cast<std::size_t>(scale)];
  } else if (!small || number.integer || number.digits >= kPowersOfTen<Int128>[kMaxDoubleDigits] ||
             !IsShortestDouble(number.digits, static_cast<std::size_t>(scale), out)) {
    fit = DigitsToDouble(SignificantDigits(number), out);
    if (number.integer && (fit != Fit::kExact || *out > static_cast<double>(kMaxExactDoubleInteger))) return Fit::kNone;
  }
  if (number.sign == '-') *out = -*out;
  return fit;
}

Fit ScaleNumber(const NumberText& number, int scale, int max_digits, Int128* out) {
  const SignificantDigits digits(number);
  *out = 0;
  if (digits.size() == 0) return number.sign == '-' ? Fit::kNone : Fit::kExact;
  const std::int64_t kept = digits.size() + digits.exponent + scale;
  if (kept > max_digits) return Fit::kNone;
  Int128 value = 0;
  for (std::int64_t i = 0; i < kept; ++i) value = value * 10 + (i < digits.size() ? digits[i] - '0' : 0);
  *out = number.sign == '-' ? -value : value;
  return kept >= digits.size() ? Fit::kExact : Fit::kApproximate;
}

std::optional<std::int64_t> NumberToInt64(const NumberText& number) {
  using Limits = std::numeric_limits<std::int64_t>;
  if (number.integer && number.whole.size() <= Limits::digits10) {
    const auto value = static_cast<std::int64_t>(number.digits);
    if (number.sign != '-') return value;
    return value == 0 ? std::nullopt : std::optional(-value);
  }
  Int128 value = 0;
  const Fit fit = ScaleNumber(number, 0, Limits::digits10 + 1, &value);
  if (fit != Fit::kExact || value < Limits::min() || value > Limits::max()) return std::nullopt;
  return static_cast<std::int64_t>(value);
}

DecimalWidth WidthOfNumber(const NumberText& number) {
  const SignificantDigits digits(number);
  if (digits.size() == 0) return DecimalWidth();
  return {std::max<std::int64_t>(digits.size() + digits.exponent, 0), std::max<std::int64_t>(-digits.exponent, 0)};
}

std::optional<double> ParseNonFinite(std::string_view text) {
  if (text == "NaN") return std::numeric_limits<double>::quiet_NaN();
  const bool negative = text.starts_with('-');
  text.remove_prefix(negative ? 1 : 0);
  if (text != "Infinity" && text != "Inf" && text != "inf") return std::nullopt;
  return (negative ? -1 : 1) * std::numeric_limits<double>::infinity();
}

}  // namespace lakestream
