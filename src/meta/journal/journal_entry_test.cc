#include "meta/journal/journal_entry.h"

#include <gtest/gtest.h>

#include "codec/hex.h"

namespace lakestream {
namespace {

JournalEntry SampleEntry() {
  const JournalHead before{6, 0x0102030405060708, 4, false, {"i", "n", "a:1"}, 9, 1000, 100};
  return NextEntry(before, {{RecordEffect::Kind::kPut, "k", Buffer::CopyOf("vv"), 8, 999},
                            {RecordEffect::Kind::kDelete, "d"},
                            {RecordEffect::Kind::kDeleteRange, "a", Buffer::CopyOf("b")}});
}

TEST(JournalEntryTest, HasTheDocumentedBytes) {
  JournalEntry entry = SampleEntry();
  const Buffer bytes = SealJournalEntry(entry);
  EXPECT_EQ(HexEncode(bytes.span()),
            "6c616b656a726e6c00000001"
            "0102030405060708"
            "0000000000000007"
            "0000000000000004"
            "0000000000000009"
            "00000000000003e8"
            "000000000000006a"
            "00"
            "0000000169000000016e00000003613a31"
            "00000003"
            "01000000016b000000027676000000000000000800000000000003e7"
            "02000000016400000000"
            "0300000001610000000162"
            "f6296cfdf9f7e3c8");
  const JournalEntry decoded = DecodeJournalEntry(bytes, "entry").value();
  EXPECT_EQ(decoded.head, entry.head);
  EXPECT_EQ(decoded.previous_hash, entry.previous_hash);
  EXPECT_EQ(decoded.changes, entry.changes);
  EXPECT_EQ(DecodeJournalHead(EncodeJournalHead(entry.head)).value(), entry.head);
}

TEST(JournalEntryTest, AnyDamageIsCorrupt) {
  JournalEntry entry = SampleEntry();
  const Buffer bytes = SealJournalEntry(entry);
  for (std::size_t at = 0; at < bytes.size(); ++at) {
    std::string flipped(bytes.text());
    flipped[at] ^= 1;
    EXPECT_EQ(DecodeJournalEntry(Buffer(std::move(flipped)), "e").status().code(), StatusCode::kCorrupt) << at;
    EXPECT_EQ(DecodeJournalEntry(bytes.Slice(0, at), "e").status().code(), StatusCode::kCorrupt) << at;
  }
}

TEST(JournalEntryTest, OnlyFencesHaveTheSizeOfAFence) {
  const JournalHead head = SampleEntry().head;
  for (const std::size_t length : {0, 255, 5000}) {
    const std::string text(length, 'x');
    JournalEntry fence = NextFence(head, {text, text, text});
    const Buffer bytes = SealJournalEntry(fence);
    EXPECT_EQ(bytes.size(), kFenceBytes);
    EXPECT_EQ(DecodeJournalEntry(bytes, "fence").value().head.holder.address, text.substr(0, 255));
  }
  for (std::size_t length = 0; length < 2 * kFenceBytes; ++length) {
    JournalEntry entry = NextEntry(head, {{RecordEffect::Kind::kPut, "k", Buffer(std::string(length, 'v'))}});
    const Buffer bytes = SealJournalEntry(entry);
    ASSERT_NE(bytes.size(), kFenceBytes);
    ASSERT_EQ(DecodeJournalEntry(bytes, "entry").value().changes, entry.changes);
  }
}

}  // namespace
}  // namespace lakestream
