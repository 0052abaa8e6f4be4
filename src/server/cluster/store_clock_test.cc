#include "server/cluster/store_clock.h"

#include <gtest/gtest.h>

namespace lakestream::server {
namespace {

class StoreClockTest : public testing::Test, protected Clock {
 protected:
  static constexpr std::int64_t kStartMs = 1'800'000'000'000;

  WallTime Wall() const override { return WallTimeFromMillis(kStartMs + elapsed_ms_ + wrong_ms_); }
  MonotonicTime Monotonic() const override { return MonotonicTime(std::chrono::milliseconds(elapsed_ms_)); }
  BootTime Boot() const override { return BootTime(std::chrono::milliseconds(elapsed_ms_)); }

  std::int64_t TrueMs() const { return kStartMs + elapsed_ms_; }
  /// The store handles the call after `there_ms`, and its response takes `back_ms`.
  void Sample(std::int64_t there_ms, std::int64_t back_ms, std::int64_t store_wrong_ms = 0) {
    const BootTime sent = Boot();
    elapsed_ms_ += there_ms;
    const std::int64_t store_ms = TrueMs() + store_wrong_ms;
    elapsed_ms_ += back_ms;
    clock_.Sample(store_ms, sent);
  }

  std::int64_t elapsed_ms_ = 5000;
  std::int64_t wrong_ms_ = 0;
  StoreClock clock_{*this};
};

TEST_F(StoreClockTest, ItIsTheWallClockWithoutASample) {
  wrong_ms_ = 180'000;
  EXPECT_EQ(clock_.NowMs(), TrueMs() + 180'000);
  EXPECT_EQ(clock_.OffsetMs(), 0);
}

TEST_F(StoreClockTest, AWrongWallClockIsCorrectedToWithinTheRoundTrip) {
  wrong_ms_ = 180'000;
  Sample(2, 2);
  EXPECT_EQ(clock_.NowMs(), TrueMs() + 2);
  EXPECT_EQ(clock_.OffsetMs(), 179'998);
}

TEST_F(StoreClockTest, AJumpOfTheWallClockNeedsNoSample) {
  Sample(2, 2);
  wrong_ms_ = -3'600'000;
  elapsed_ms_ += 60'000;
  EXPECT_EQ(clock_.NowMs(), TrueMs());
}

TEST_F(StoreClockTest, ASlowCallMovesNothing) {
  Sample(8000, 1);
  Sample(1, 8000);
  EXPECT_EQ(clock_.OffsetMs(), 0);
}

TEST_F(StoreClockTest, ItFollowsTheStoreBothWaysButKeepsRunning) {
  Sample(0, 0, 60'000);
  EXPECT_EQ(clock_.NowMs(), TrueMs() + 60'000);
  Sample(0, 0, -60'000);
  elapsed_ms_ += 1000;
  EXPECT_EQ(clock_.NowMs(), TrueMs() - 60'000);
}

}  // namespace
}  // namespace lakestream::server
