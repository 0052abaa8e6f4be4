#include "log/writer/staging_pacer.h"

#include <gtest/gtest.h>

#include <vector>

namespace lakestream {
namespace {

using namespace std::chrono_literals;

class StagingPacerTest : public testing::Test {
 protected:
  StagingPacerTest() {
    SetLogSink(LogLevel::kInfo, [this](LogLevel level, std::string_view) { logged_.push_back(level); });
  }
  ~StagingPacerTest() override {
    SetLogSink(LogLevel::kError, [](LogLevel, std::string_view) {});
  }

  const MonotonicTime now_ = MonotonicTime() + 1h;
  const Status full_ = ResourceExhausted("no room");
  StagingPacer pacer_{StagingOptions{.enabled = true, .commits_per_second = 4}, now_};
  std::vector<LogLevel> logged_;
};

TEST_F(StagingPacerTest, AFlushWaitsUntilItIsDueAndTheBudgetHasACommit) {
  EXPECT_EQ(pacer_.Delay(now_ + 2ms, now_), now_ + 2ms);
  EXPECT_TRUE(pacer_.delayed());
  for (int burst = 0; burst < 50; ++burst) {
    ASSERT_EQ(pacer_.Delay(now_, now_), std::nullopt);
    pacer_.budget().StartCommit(now_);
  }
  EXPECT_FALSE(pacer_.delayed());
  EXPECT_EQ(pacer_.Delay(now_ + 2ms, now_), now_ + 250ms);
  pacer_.CancelDelay();
  EXPECT_FALSE(pacer_.delayed());
}

TEST_F(StagingPacerTest, IsBusyUntilAFlushAndItsCommitHaveBothEnded) {
  pacer_.Begin();
  pacer_.Begin();
  pacer_.End();
  EXPECT_FALSE(pacer_.idle());
  pacer_.End();
  EXPECT_TRUE(pacer_.idle());
}

TEST_F(StagingPacerTest, EachCommitMovesTheAverageByAnEighth) {
  pacer_.OnCommitted(now_, now_ + 64ms);
  EXPECT_EQ(pacer_.commit_time(), 8ms);
  pacer_.OnCommitted(now_, now_);
  EXPECT_EQ(pacer_.commit_time(), 7ms);
}

TEST_F(StagingPacerTest, APauseEndsOnTimeAndShowsInMetricsForAMinute) {
  EXPECT_FALSE(pacer_.Paused(now_));
  EXPECT_FALSE(pacer_.PausedRecently(now_));
  pacer_.Pause(full_, StagingPacer::kStoreFullPause, now_);
  EXPECT_TRUE(pacer_.Paused(now_ + 10s - 1ns));
  EXPECT_FALSE(pacer_.Paused(now_ + 10s));
  EXPECT_TRUE(pacer_.PausedRecently(now_ + 59s));
  EXPECT_FALSE(pacer_.PausedRecently(now_ + 60s));
}

TEST_F(StagingPacerTest, ALimitThatIsReachedRepeatedlyIsReportedOnce) {
  for (const MonotonicTime at : {now_, now_ + 20s}) {
    pacer_.Pause(full_, StagingPacer::kSpillPause, at);
    pacer_.OnCommitted(at, at + 20s);
  }
  EXPECT_EQ(logged_, std::vector{LogLevel::kWarning});
  pacer_.OnCommitted(now_ + 40s, now_ + 41s);
  EXPECT_EQ(logged_, (std::vector{LogLevel::kWarning, LogLevel::kInfo}));
  EXPECT_FALSE(pacer_.PausedRecently(now_ + 41s));
}

}  // namespace
}  // namespace lakestream
