#include "server/tables/table_schedule.h"

#include <gtest/gtest.h>

namespace lakestream::server {
namespace {

using std::chrono::seconds;

constexpr RoundOutcome kCaughtUp{.caught_up = true};
constexpr RoundOutcome kBacklog{.more = true};

class NoJitter final : public Random {
 public:
  std::uint64_t Next() override { return 0; }
};

class TableScheduleTest : public testing::Test {
 protected:
  static MonotonicTime At(int second) { return MonotonicTime(seconds(second)); }
  static TableSchedule::Table Table(const std::string& id) { return {id, id, std::make_shared<Topic>(), seconds(60)}; }
  std::string Start(int second) { return schedule_.Start(At(second)).value_or(TableSchedule::Table()).id; }
  bool Finish(int second, const std::string& id, RoundOutcome outcome, bool ok = true) {
    return schedule_.Finish(At(second), id, ok, outcome, jitter_);
  }

  NoJitter jitter_;
  TableSchedule schedule_{2};
  const TableSchedule::Table a_ = Table("a");
};

TEST_F(TableScheduleTest, BoundsTheRoundsAndLetsABacklogWaitItsTurn) {
  schedule_.Assign(At(0), {a_, Table("b"), Table("c")});
  EXPECT_EQ(Start(0), "a");
  EXPECT_EQ(Start(0), "b");
  EXPECT_EQ(Start(0), "");
  EXPECT_EQ(schedule_.NextStart(), MonotonicTime::max());
  Finish(3, "a", kBacklog);
  EXPECT_EQ(Start(3), "c");
  Finish(4, "c", kCaughtUp);
  EXPECT_EQ(Start(4), "a");
  Finish(5, "b", kCaughtUp);
  EXPECT_EQ(schedule_.NextStart(), At(60));
}

TEST_F(TableScheduleTest, BacksOffUnlessOnlyMaintenanceFailed) {
  schedule_.Assign(At(0), {a_});
  for (int failures = 0; failures < 3; ++failures) {
    ASSERT_EQ(Start(10 * failures), "a");
    EXPECT_TRUE(Finish(10 * failures, "a", {}, /*ok=*/false));
  }
  EXPECT_EQ(schedule_.NextStart(), At(22));
  EXPECT_EQ(schedule_.HealthAt(At(21)).failing, 1);
  EXPECT_EQ(schedule_.HealthAt(At(21)).lag, seconds(21));
  ASSERT_EQ(Start(22), "a");
  EXPECT_TRUE(Finish(23, "a", kCaughtUp, /*ok=*/false));
  EXPECT_EQ(schedule_.NextStart(), At(82));
  EXPECT_EQ(schedule_.HealthAt(At(23)).lag, seconds(1));
}

TEST_F(TableScheduleTest, ATableThatReturnsDuringItsRoundGetsNoSecondOne) {
  schedule_.Assign(At(0), {a_});
  ASSERT_EQ(Start(0), "a");
  schedule_.Assign(At(1), {});
  EXPECT_EQ(schedule_.HealthAt(At(1)).tables, 0);
  schedule_.Assign(At(2), {a_});
  EXPECT_EQ(Start(2), "");
  schedule_.Assign(At(3), {});
  EXPECT_FALSE(Finish(4, "a", kBacklog, /*ok=*/false));
  EXPECT_FALSE(schedule_.Has("a"));
}

TEST_F(TableScheduleTest, AChangeOfTheTopicDuringARoundStartsAnother) {
  schedule_.Assign(At(0), {a_});
  ASSERT_EQ(Start(0), "a");
  schedule_.Assign(At(1), {Table("a")});
  Finish(2, "a", kCaughtUp);
  EXPECT_EQ(Start(2), "a");
}

TEST_F(TableScheduleTest, ARetiredTableLeavesOnceItsWorkIsDone) {
  schedule_.AssignRetired(At(0), "old", "old");
  schedule_.Assign(At(0), {});
  ASSERT_EQ(Start(0), "old");
  Finish(1, "old", kBacklog);
  ASSERT_EQ(Start(1), "old");
  Finish(2, "old", {});
  EXPECT_FALSE(schedule_.Has("old"));
}

TEST_F(TableScheduleTest, ADeletionWaitsForARoundThatBeganAfterIt) {
  schedule_.Assign(At(0), {a_});
  ASSERT_EQ(Start(0), "a");
  EXPECT_TRUE(schedule_.Hurry("a", At(1)));
  Finish(2, "a", kCaughtUp);
  EXPECT_TRUE(schedule_.Hurry("a", At(1)));
  ASSERT_EQ(Start(2), "a");
  Finish(3, "a", kCaughtUp);
  EXPECT_FALSE(schedule_.Hurry("a", At(1)));
  EXPECT_EQ(schedule_.NextStart(), At(62));
}

}  // namespace
}  // namespace lakestream::server
