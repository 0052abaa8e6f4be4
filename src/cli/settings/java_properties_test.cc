#include "cli/settings/java_properties.h"

#include <gtest/gtest.h>

namespace lakestream {
namespace {

TEST(JavaProperties, FollowsTheSyntaxOfJava) {
  const std::string text =
      "\xef\xbb\xbf# a comment does not continue \\\n"
      "a=1\r\n"
      "  ! another\r"
      "b : 2 \n"
      "c\t3\n"
      "d\n"
      "list=x,\\\n     # y,\\\r\n z\n"
      "even=\\\\\n"
      "k\\=\\ y==\\:\\t\\q\n"
      "u=\\u0041\\u00e9\\u20AC\\ud83d\\ude00\n"
      "a=again\n"
      "end=\\";
  const std::map<std::string, std::string> expected = {
      {"a", "again"},      {"b", "2 "},    {"c", "3"},        {"d", ""},
      {"list", "x,# y,z"}, {"even", "\\"}, {"k= y", "=:\tq"}, {"u", "A\xc3\xa9\xe2\x82\xac\xf0\x9f\x98\x80"},
      {"end", ""}};
  EXPECT_EQ(ParseJavaProperties(text).value(), expected);
}

TEST(JavaProperties, NamesTheLineOfABadEscape) {
  for (const std::string escape : {"\\u12", "\\u12x4", "\\u-123", "\\ud83d", "\\ud83d\\u0041", "\\ude00"}) {
    EXPECT_TRUE(ParseJavaProperties("a=1\nb=" + escape).status().message().ends_with("line=2")) << escape;
  }
  EXPECT_FALSE(ParseJavaProperties(std::string("a\0=\0", 4)).ok());
}

}  // namespace
}  // namespace lakestream
