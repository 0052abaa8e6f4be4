#include "export/decode/number_text.h"

#include <gtest/gtest.h>

#include <array>
#include <bit>
#include <charconv>
#include <cstdlib>
#include <string>

namespace lakestream::number_text_test {
namespace {

template <class... Precision>
std::string Print(double value, Precision... precision) {
  std::array<char, 64> text;
  const auto end =
      std::to_chars(text.data(), text.data() + text.size(), value, std::chars_format::scientific, precision...);
  return std::string(text.data(), end.ptr);
}

std::string WithoutTrailingZeros(std::string text) {
  std::size_t e = text.find('e');
  while (text[e - 1] == '0') text.erase(--e, 1);
  if (text[e - 1] == '.') text.erase(e - 1, 1);
  return text;
}

// The arithmetic shortcuts against the C library's reading and the C++ library's printing.
TEST(NumberToDouble, IsExactOnlyForTheShortestTextOfADoubleOrThatWith17Digits) {
  std::uint64_t state = 1;
  const auto next = [&state] { return (state = state * 6364136223846793005U + 1442695040888963407U) >> 12; };
  int exact = 0;
  constexpr int kRounds = 300'000;
  for (int round = 0; round < kRounds; ++round) {
    // Every eighth is next to a power of two.
    const std::uint64_t mantissa = round % 8 == 0 ? (next() >> 49) - 4 : next();
    const double near = std::bit_cast<double>(((990 + (next() >> 20) % 100) << 52) + mantissa);
    std::string text = Print(near, 14 + static_cast<int>((next() >> 20) % 4));
    if (round % 3 == 0) text[text.find('e') - 1] = static_cast<char>('0' + (next() >> 20) % 10);
    const double expected = std::strtod(text.c_str(), nullptr);
    const std::string digits = WithoutTrailingZeros(text);
    const bool printed = digits == Print(expected) || digits == WithoutTrailingZeros(Print(expected, 16));
    NumberText number;
    double value = 0;
    ASSERT_TRUE(ParseNumberText(text, '.', &number)) << text;
    ASSERT_TRUE(NumberToDouble(number, &value) == (printed ? Fit::kExact : Fit::kApproximate)) << text;
    ASSERT_EQ(value, expected) << text;
    exact += printed ? 1 : 0;
  }
  EXPECT_GT(exact, kRounds / 4);
  EXPECT_LT(exact, 3 * kRounds / 4);
}

}  // namespace
}  // namespace lakestream::number_text_test
