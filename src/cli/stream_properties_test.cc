#include "topic/config/property_text.h"

#include <gtest/gtest.h>

#include "model/retention.h"

namespace lakestream {
namespace {

TEST(TypedProperties, RetentionIsStoredAsKafkaStoresIt) {
  for (const auto& [given, stored] : {std::pair("retention.ms=7d", "604800000"),
                                      {"retention.ms= 604800000 ", "604800000"},
                                      {"retention.ms=9223372036854775807", "9223372036854775807"},
                                      {"retention.ms=1500us", "2"},
                                      {"retention.ms=-1", "-1"},
                                      {"retention.ms=Forever", "-1"},
                                      {"retention.bytes=1GB", "1000000000"},
                                      {"retention.bytes=1 GiB", "1073741824"},
                                      {"lakestream.retention.records=1,000,000", "1000000"},
                                      {"cleanup.policy=compact, delete", "compact,delete"},
                                      {"cleanup.policy=[Compact,DELETE]", "compact,delete"},
                                      {"owner= 7d ", " 7d "}}) {
    const auto parsed = ParseProperties({given});
    ASSERT_TRUE(parsed.ok()) << parsed.status().ToString();
    EXPECT_EQ(parsed->begin()->second, stored) << given;
    EXPECT_TRUE(model::ParseRetentionRules(*parsed).ok()) << given;
  }
}

TEST(TypedProperties, TopicConfigsAreConvertedOrRefused) {
  for (const auto& [given, stored] : {std::pair("max.message.bytes=1KB", "1000"),
                                      {"message.timestamp.type=logappendtime", "LogAppendTime"},
                                      {"message.timestamp.after.max.ms=2h", "7200000"},
                                      {"local.retention.ms=-2", "-2"}}) {
    EXPECT_EQ(ParseProperties({given}, true).value().begin()->second, stored) << given;
  }
  for (const char* given : {"max.message.bytes=abc", "max.message.bytes=3GB", "preallocate=yes", "segment.ms=0"}) {
    EXPECT_EQ(ParseProperties({given}, true).status().code(), StatusCode::kInvalidArgument) << given;
    EXPECT_TRUE(ParseProperties({given}, false).ok()) << given;
  }
}

TEST(TypedProperties, BadValuesAreRefused) {
  for (const char* given : {"retention.ms=", "retention.ms=-2", "retention.ms=1GB", "retention.ms=6M",
                            "retention.bytes=7d", "retention.ms=1,retention.bytes=2", "cleanup.policy=delete,",
                            "retention.ms=9223372036854775808", "lakestream.retention.records=1k", "=x", "x"}) {
    EXPECT_EQ(ParseProperties({given}).status().code(), StatusCode::kInvalidArgument) << given;
  }
}

TEST(ConfigWords, AValueIsShownAsItWasMeant) {
  const auto words = [](const char* name, const char* typed) {
    return ConfigInWords(name, ParseConfig(name, typed).value());
  };
  EXPECT_EQ(words("retention.ms", "7"), "7 milliseconds");
  EXPECT_EQ(words("retention.ms", "0"), "0 milliseconds");
  EXPECT_EQ(words("retention.ms", "604800"), "10 minutes 4 seconds 800 milliseconds");
  EXPECT_EQ(words("retention.ms", "36h"), "1 day 12 hours");
  EXPECT_EQ(words("retention.ms", "unlimited"), "");
  EXPECT_EQ(words("retention.bytes", "50"), "50 bytes");
  EXPECT_EQ(words("retention.bytes", "50GB"), "50 GB");
  EXPECT_EQ(words("retention.bytes", "500MiB"), "500 MiB");
  EXPECT_EQ(words("share.record.lock.duration.ms", "45s"), "45 seconds");
  EXPECT_EQ(words("lakestream.retention.records", "7"), "");
}

}  // namespace
}  // namespace lakestream
