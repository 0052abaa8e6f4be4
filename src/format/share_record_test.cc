#include "format/share_record.h"

#include <gtest/gtest.h>

#include "codec/hex.h"

namespace lakestream::share_record_test {
namespace {

constexpr std::string_view kGolden = "0100000000000000070000000000000009ac0201020001050100a2e7a3fc";
const ShareRecord kRecord{7, 9, 300, 1, {{2, ShareState::kAvailable, 1}, {5, ShareState::kDone, 0}}};

TEST(ShareRecordTest, ReadsAndWritesTheStoredForm) {
  EXPECT_EQ(HexEncode(EncodeShareRecord(kRecord).span()), kGolden);
  EXPECT_EQ(DecodeShareRecord(AsBytes(*HexDecode(kGolden)), "k").value(), kRecord);
  EXPECT_EQ(ShareKey(LogId(7), "ab"), "/lakestream/gateway/logs/7/share-ab");
}

TEST(ShareRecordTest, NoticesEveryCutAndFlippedBit) {
  const std::string bytes = *HexDecode(kGolden);
  for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
    std::string flipped = bytes;
    flipped[bit / 8] = static_cast<char>(static_cast<unsigned char>(bytes[bit / 8]) ^ (1U << (bit % 8)));
    EXPECT_EQ(DecodeShareRecord(AsBytes(flipped), "k").status().code(), StatusCode::kCorrupt);
    EXPECT_EQ(DecodeShareRecord(AsBytes(bytes).first(bit / 8), "k").status().code(), StatusCode::kCorrupt);
  }
}

TEST(ShareRecordTest, LagLeavesOutWhatIsFinishedOrDeleted) {
  EXPECT_EQ(kRecord.Lag(0, 310), 5);
  EXPECT_EQ(kRecord.Lag(301, 310), 4);
  EXPECT_EQ(kRecord.Lag(304, 310), 3);
  EXPECT_EQ(kRecord.Lag(0, 100), 0);
}

}  // namespace
}  // namespace lakestream::share_record_test
