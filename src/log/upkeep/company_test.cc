// What repacking reads and requests with many partitions, judged by counts.

#include "log/upkeep/testing/company.h"

#include <gtest/gtest.h>

#include "base/logging.h"
#include "base/testing/sanitized.h"

namespace lakestream::company {
namespace {

class CompanyTest : public testing::Test {
 protected:
  CompanyTest() {
    SetLogSink(LogLevel::kError, [](LogLevel, std::string_view) {});
  }

  /// A window exceeds scratch space, so the sort has both levels.
  static Shape Uneven() {
    return Shape{.partitions = 200,
                 .bytes_per_second = 1e6,
                 .batch_bytes = 128'000,
                 .shrink = 64,
                 .gateways = 6,
                 .time = std::chrono::minutes(130)};
  }
};

TEST_F(CompanyTest, UnevenPartitionsReadTheWalAboutOnce) {
  Shape shape = Uneven();
  const Counts swept = company::Run(shape);
  EXPECT_GT(swept.repacked_bytes, swept.written_bytes / 2);
  EXPECT_LT(swept.wal_bytes, swept.repacked_bytes * 3 / 2);
  EXPECT_LT(swept.ReadRatio(), 4);
  EXPECT_GT(swept.run_puts, 0);
  EXPECT_EQ(swept.runs_left, 0);
  EXPECT_EQ(swept.failed_logs, 0);
  if (kSanitized) return;  // the comparison would take ten minutes
  shape.sweeps = false;
  EXPECT_GT(company::Run(shape).ReadRatio(), 2 * swept.ReadRatio());
}

TEST_F(CompanyTest, AGatewayWithoutADiskSortsInTheBucket) {
  Shape shape = Uneven();
  shape.disk = false;
  const Counts counts = company::Run(shape);
  EXPECT_GT(counts.repacked_bytes, counts.written_bytes / 2);
  EXPECT_LT(counts.ReadRatio(), 5);
  EXPECT_EQ(counts.scratch_bytes, 0);
  EXPECT_EQ(counts.runs_left, 0);
  EXPECT_EQ(counts.failed_logs, 0);
}

TEST_F(CompanyTest, EightEqualPartitionsMakeNoMoreRequestsThanWithoutSweeps) {
  Shape shape{.partitions = 8,
              .bytes_per_second = 100 << 20,
              .batch_bytes = 256 << 10,
              .skew = 0,
              .staging = false,
              .shrink = 256,
              .time = std::chrono::minutes(6)};
  const auto requests_per_byte = [](const Counts& counts) {
    return static_cast<double>(counts.wal_gets + counts.file_puts + counts.run_gets + counts.run_puts) /
           static_cast<double>(counts.repacked_bytes);
  };
  const Counts swept = company::Run(shape);
  shape.sweeps = false;
  const Counts alone = company::Run(shape);
  EXPECT_GT(swept.repacked_bytes, swept.written_bytes * 2 / 3);
  EXPECT_LE(requests_per_byte(swept), requests_per_byte(alone) * 1.001);
}

}  // namespace
}  // namespace lakestream::company
