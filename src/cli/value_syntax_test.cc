#include <gtest/gtest.h>

#include "base/byte_size.h"
#include "base/time.h"
#include "base/words.h"

namespace lakestream {
namespace {

TEST(ValueSyntax, Durations) {
  for (const char* text : {"5400s", "1h30m", "1H30M", "1h 30m", "1.5h", "90 min", " 1 Hour 30 Minutes ", "PT1H30M",
                           "pt90m", "0d1h29m60s", "89M60S"}) {
    ASSERT_TRUE(ParseDuration(text).ok()) << text;
    EXPECT_EQ(ToMillis(*ParseDuration(text)), 5'400'000) << text;
  }
  for (const char* text : {"7D", "1w", "1 week", "7 days", "P7D", "P1W", "P6DT24H"}) {
    ASSERT_TRUE(ParseDuration(text).ok()) << text;
    EXPECT_EQ(ToMillis(*ParseDuration(text)), 604'800'000) << text;
  }
  EXPECT_EQ(ParseDuration("250MS")->count(), 250'000'000);
  EXPECT_EQ(ParseDuration("9223372036854775807ns")->count(), INT64_MAX);
}

TEST(ValueSyntax, DurationErrorsNameTheCause) {
  for (const auto& [text, cause] : {std::pair("6M", "minutes or months"),
                                    {"P1M", "no fixed length"},
                                    {"2 years", "no fixed length"},
                                    {"30", "without a unit"},
                                    {"1,5h", "without a unit"},
                                    {"30m1h", "largest to smallest"},
                                    {"106752d", "292 years"},
                                    {"106751d24h", "292 years"},
                                    {"1mss", "invalid duration"},
                                    {"P", "invalid duration"},
                                    {"-1s", "invalid duration"}}) {
    EXPECT_NE(ParseDuration(text).status().message().find(cause), std::string_view::npos) << text;
  }
}

TEST(ValueSyntax, Sizes) {
  for (const auto& [text, bytes] : {std::pair<const char*, std::int64_t>("0", 0),
                                    {"4096", 4096},
                                    {"12 B", 12},
                                    {"1kB", 1000},
                                    {"1GB", 1'000'000'000},
                                    {"1 gb", 1'000'000'000},
                                    {"1GiB", 1 << 30},
                                    {"512m", 1 << 29},
                                    {"512Mi", 1 << 29},
                                    {"1.5KiB", 1536},
                                    {"2TB", 2'000'000'000'000}}) {
    ASSERT_TRUE(ParseByteSize(text).ok()) << text;
    EXPECT_EQ(*ParseByteSize(text), bytes) << text;
  }
  for (const char* text : {"", "GB", "-1", "1.5", "1,5GB", "1GBs", "1GB 1MB", "8192PiB", "1x"}) {
    EXPECT_EQ(ParseByteSize(text).status().code(), StatusCode::kInvalidArgument) << text;
  }
}

TEST(ValueSyntax, WholeNumbers) {
  EXPECT_EQ(ParseWholeNumber("010"), 10);
  EXPECT_EQ(ParseWholeNumber(" +1,000,000 "), 1'000'000);
  EXPECT_EQ(ParseWholeNumber("-1_000"), -1000);
  for (const char* text : {"", "1,5", "1.000", ",000", "1,00", "0x10", "+-1", "9223372036854775808"}) {
    EXPECT_EQ(ParseWholeNumber(text), std::nullopt) << text;
  }
}

}  // namespace
}  // namespace lakestream
