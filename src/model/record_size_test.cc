#include "model/record_size.h"

#include <gtest/gtest.h>

namespace lakestream::model {
namespace {

TEST(RecordSize, OffsetsWithoutRecordsDoNotLowerIt) {
  const Offset start_of_mirror(1'000'000'000'000);
  EXPECT_EQ(EstimateRecordBytes(start_of_mirror, start_of_mirror + 10, 5'000, 9'000), 500);
  EXPECT_EQ(EstimateRecordBytes(Offset(90), Offset(100), 10, 50'000), 500);
}

TEST(RecordSize, AnEmptyRangeHasOnlyItsHistory) {
  EXPECT_EQ(EstimateRecordBytes(Offset(100), Offset(100), 7'000, 50'000), 500);
  EXPECT_EQ(EstimateRecordBytes(Offset(0), Offset(0), 0, 0), 0);
}

}  // namespace
}  // namespace lakestream::model
