#include "cli/record_parser.h"

#include <gtest/gtest.h>

#include "cli/entry_text.h"

namespace lakestream {
namespace {

/// The record as `read --format json` prints it, from "timestamp_ms" on, or the error.
std::string ParsedJsonLine(std::string_view line, Binding binding = Binding::kKafka) {
  RecordSyntax syntax;
  syntax.format = InputFormat::kJson;
  RecordParser parser(syntax, binding);
  const Result<const InputRecord*> parsed = parser.Parse(line, 1, 99);
  if (!parsed.ok()) return parsed.status().ToString();
  if (*parsed == nullptr) return "blank";
  const std::string json = RecordJson(0, (*parsed)->record);
  return json.substr(json.find("\"timestamp_ms\""));
}

TEST(RecordParser, JsonOfOtherToolsAndOfPeople) {
  const std::string expected = R"("timestamp_ms":5000,"key":"7","headers":[{"key":"h","value":null}],"value":"[1]"})";
  for (
      const char* line :
      {R"({"topic":"t","partition":1,"offset":4,"tstype":"create","ts":5000,"broker":0,"headers":["h",null],"key":"7","payload":"[1]"})",
       R"({"topic":"t","key":"7","value":"[1]","headers":[{"key":"h"}],"timestamp":5000,"partition":0,"offset":0})",
       R"({"key":7,"value":[ 1 ],"headers":{"h":null},"timestamp":"1970-01-01T00:00:05Z"})",
       "\xef\xbb\xbf {\"key_base64\":\"Nw==\",\"value\":\"[1]\",\"headers\":{\"h\":null},\"timestamp_ms\":5000}\r"}) {
    EXPECT_EQ(ParsedJsonLine(line), expected) << line;
  }
  EXPECT_EQ(ParsedJsonLine(R"({"value":null})"), R"("timestamp_ms":99,"key":null,"headers":[],"value":null})");
  EXPECT_EQ(ParsedJsonLine(" \r"), "blank");
}

TEST(RecordParser, JsonThatWouldLoseDataIsRefused) {
  for (const auto& [line, cause] : {std::pair(R"({"vaule":"x"})", "unknown field"),
                                    {R"({"key":"k"})", "missing field"},
                                    {R"({"value":"a","value_base64":"YQ=="})", "two fields"},
                                    {R"({"value_base64":"YQ"})", "Base64"},
                                    {R"({"value":"a","timestamp_ms":1.5})", "timestamp"},
                                    {R"({"value":"a","timestamp_ms":-2})", "timestamp"},
                                    {R"({"value":"a","headers":[{"name":"h","value":"v"}]})", "a header must"},
                                    {R"({"value":"a","headers":["h"]})", "a header must"},
                                    {R"({"payload":"a","record_count":1})", "raw stream"},
                                    {R"([{"value":"a"}])", "splits an array"},
                                    {"{", "joins the lines"},
                                    {"{}\r{}", "not CR"},
                                    {"{},", "comma"},
                                    {"\xff\xfe{", "UTF-16"},
                                    {R"({"value":"a"} x)", "not valid"},
                                    {"5", "JSON object"}}) {
    const std::string error = ParsedJsonLine(line);
    EXPECT_TRUE(error.starts_with("invalid_argument") && error.ends_with("line=1")) << error;
    EXPECT_NE(error.find(cause), std::string::npos) << error;
  }
  EXPECT_NE(ParsedJsonLine(R"({"key":"k","value":"v"})", Binding::kRaw).find("cannot store keys"), std::string::npos);
}

TEST(RecordParser, KeysEndAtTheFirstSeparator) {
  RecordSyntax syntax;
  syntax.key_separator = "::";
  RecordParser parser(syntax, Binding::kKafka);
  const kafka::Record& record = (*parser.Parse("\xef\xbb\xbfk::a::b", 1, 0))->record;
  EXPECT_EQ(record.key, "k");
  EXPECT_EQ(record.value, "a::b");
  EXPECT_EQ((*parser.Parse("::", 2, 0))->record.key, "");
  EXPECT_TRUE(parser.TakeWarnings().empty());
  EXPECT_EQ((*parser.Parse("k:v", 3, 0))->record.key, std::nullopt);
  EXPECT_EQ((*parser.Parse("again", 4, 0))->record.value, "again");
  EXPECT_EQ((*parser.Parse(" ", 5, 0))->record.value, " ");
  const std::vector<std::string> warnings = parser.TakeWarnings();
  ASSERT_EQ(warnings.size(), 1u);
  EXPECT_TRUE(warnings[0].starts_with("line 3 "));
}

TEST(RecordParser, SeparatorEscapes) {
  EXPECT_EQ(*ParseSeparator(R"(\t\x1f\\\0\)"), std::string("\t\x1f\\\0\\", 5));
  for (const char* bad : {"", "\\n", "\\x1", "\\xg0"}) EXPECT_FALSE(ParseSeparator(bad).ok()) << bad;
}

}  // namespace
}  // namespace lakestream
