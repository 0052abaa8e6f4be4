#include "base/parse_number.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace lakestream {
namespace {

TEST(ParseNumber, AcceptsOnlyAWholeTextThatFits) {
  EXPECT_EQ(ParseNumber<std::int8_t>("-128"), -128);
  EXPECT_EQ(ParseNumber<double>("0.5"), 0.5);
  EXPECT_EQ(ParseNumber<unsigned>("-1"), std::nullopt);
  for (const char* text : {"", "-", "+1", " 1", "1 ", "1x", "1.0", "128"}) {
    EXPECT_EQ(ParseNumber<std::int8_t>(text), std::nullopt) << text;
  }
}

TEST(ParseNumber, ALeadingNumberIgnoresTheRest) {
  EXPECT_EQ(LeadingNumber<int>("007.parquet"), 7);
  for (const char* text : {"", "x1", "2147483648"}) EXPECT_EQ(LeadingNumber(text, -1), -1) << text;
}

TEST(ParseNumber, HexNeedsAllOfItsDigits) {
  EXPECT_EQ(LeadingHex<std::uint8_t>("fF0"), 255);
  EXPECT_EQ(LeadingHex<std::uint32_t>("20ac!", 4), 0x20ACU);
  for (const char* text : {"", "f", "fg", "-1", "0x"}) EXPECT_EQ(LeadingHex<std::uint8_t>(text), std::nullopt) << text;
}

}  // namespace
}  // namespace lakestream
