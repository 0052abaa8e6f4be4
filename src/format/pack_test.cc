#include "format/pack.h"

#include <gtest/gtest.h>

namespace lakestream {
namespace {

Buffer FrameOfText(std::string_view text) { return FramePackMember(BufferChain(Buffer::CopyOf(text))); }

TEST(Pack, AFrameHasItsLengthAndChecksum) {
  const std::string_view golden(
      "LSPM\x00\x00\x00\x09\xe3\x06\x92\x83"
      "123456789",
      21);
  EXPECT_EQ(FrameOfText("123456789").text(), golden);
  EXPECT_EQ(UnframePackMember(Buffer::CopyOf(golden), "o")->text(), "123456789");
}

TEST(Pack, EveryChangedOrMissingByteIsNoticed) {
  const std::string frame(FrameOfText("member").text());
  for (std::size_t at = 0; at < frame.size(); ++at) {
    std::string changed = frame;
    changed[at] ^= 0x10;
    EXPECT_FALSE(UnframePackMember(Buffer::CopyOf(changed), "o").ok()) << at;
    EXPECT_FALSE(DecodePack("a.pack", Buffer::CopyOf(changed)).damage.ok()) << at;
    EXPECT_FALSE(UnframePackMember(Buffer::CopyOf(frame.substr(0, at)), "o").ok()) << at;
  }
}

TEST(Pack, MembersAreFoundBetweenGaps) {
  const std::string bytes =
      std::string(3, '\0').append(FrameOfText("a").text()).append(5, '\0').append(FrameOfText("bc").text());
  const PackContents contents = DecodePack("a.pack", Buffer::CopyOf(bytes));
  ASSERT_TRUE(contents.damage.ok());
  ASSERT_EQ(contents.members.size(), 2U);
  EXPECT_EQ(contents.members[0].location, "a.pack@15+1");
  EXPECT_EQ(contents.members[1].location, "a.pack@33+2");
  EXPECT_EQ(contents.members[1].bytes.text(), "bc");
}

TEST(Pack, OnlyALocationInAPackNamesAMember) {
  EXPECT_EQ(ObjectOfLocation("x/a.pack@12+7"), "x/a.pack");
  for (const char* location :
       {"a", "a.pack", "a@12+7", "a.pack@12", "a.pack@11+7", "a.pack@12+-7", "a.pack@12+7x", "a.pack@4294967296+1"}) {
    EXPECT_EQ(ObjectOfLocation(location), location);
  }
}

}  // namespace
}  // namespace lakestream
