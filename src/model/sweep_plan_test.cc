#include "model/sweep_plan.h"

#include <gtest/gtest.h>

namespace lakestream::model::sweep_plan_test {
namespace {

constexpr std::int64_t kMinute = 60'000;
constexpr std::int64_t kMib = 1 << 20;

/// Logs that have each received so much in shared objects, from time 0 until `now_ms`.
std::vector<WaitingLog> Alike(int count, std::int64_t bytes, std::int64_t records, std::int64_t now_ms) {
  std::vector<WaitingLog> logs;
  logs.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i)
    logs.push_back({LogId(i), bytes, records, 10 * bytes + 1000 * records, 0, now_ms, true});
  return logs;
}

SweepChoice Choose(const std::vector<WaitingLog>& logs, std::int64_t now_ms, bool just_swept = false) {
  return ChooseSweep(logs, CompactionOptions(), {now_ms, just_swept, std::int64_t{512} << 30});
}

TEST(SweepPlanTest, ManyIndexRecordsMakeASweepDueSooner) {
  EXPECT_TRUE(Choose(Alike(5000, kMib, 500, 50 * kMinute), 50 * kMinute).logs.empty());
  EXPECT_EQ(Choose(Alike(5000, kMib, 500, 60 * kMinute), 60 * kMinute).logs.size(), 5000U);
  EXPECT_EQ(Choose(Alike(5000, kMib, 2048, 29 * kMinute), 30 * kMinute).logs.size(), 5000U);
  EXPECT_TRUE(Choose(Alike(5000, kMib, 2048, 29 * kMinute), 30 * kMinute, true).logs.empty());
  EXPECT_TRUE(Choose(Alike(10, kMib, 2048, 90 * kMinute), 90 * kMinute).logs.empty());
}

TEST(SweepPlanTest, NothingWaitsForADay) {
  EXPECT_TRUE(Choose(Alike(100, 1000, 10, 1190 * kMinute), 1190 * kMinute).logs.empty());
  EXPECT_EQ(Choose(Alike(100, 1000, 10, 1200 * kMinute), 1200 * kMinute).logs.size(), 100U);
}

TEST(SweepPlanTest, IdleLogsAreSweptOnceTheyAreHalf) {
  std::vector<WaitingLog> logs = Alike(10, 1000, 10, 70 * kMinute);
  for (std::size_t i = 0; i < 4; ++i) logs[i].last_ms = kMinute;
  EXPECT_TRUE(Choose(logs, 70 * kMinute).logs.empty());
  logs[4].last_ms = kMinute;
  EXPECT_EQ(Choose(logs, 70 * kMinute).logs.size(), 10U);
  logs[4].not_before_ms = 80 * kMinute;
  EXPECT_TRUE(Choose(logs, 70 * kMinute).logs.empty());
}

TEST(SweepPlanTest, BusyLogsGoAheadOnlyIfTheyFillHalfOfTheirObjects) {
  for (const int quiet : {100, 2000}) {
    std::vector<WaitingLog> logs = Alike(4 + quiet, kMib, 10, kMinute);
    for (std::size_t i = 0; i < 4; ++i) logs[i] = {logs[i].log, 256 * kMib, 100, 1024 * kMib, 0, kMinute};
    const SweepChoice choice = Choose(logs, 2 * kMinute);
    EXPECT_EQ(choice.logs.size(), quiet == 100 ? 4U : 0U);
    EXPECT_EQ(choice.busy_only, quiet == 100);
  }
}

TEST(SweepPlanTest, OnlySettledRecordsMakeAFullRange) {
  for (const std::int64_t seconds : {30, 61, 85, 86}) {
    const SweepChoice choice = Choose(Alike(5, 10 * kMib * seconds, seconds, seconds * 1000), seconds * 1000);
    EXPECT_EQ(choice.logs.size(), seconds == 86 ? 5U : 0U) << seconds;
  }
}

TEST(SweepPlanTest, NeitherBusyLogsNorAPostponementDelayAnOverdueRecord) {
  constexpr std::int64_t kNow = 1200 * kMinute;
  std::vector<WaitingLog> logs = Alike(5, 1000 * kMib, 1000, kNow);
  for (WaitingLog& log : logs) log.first_ms = kNow - 3 * kMinute;
  logs.push_back({LogId(9), 1000, 1, kMib, 0, 0, false, 2 * kNow});
  EXPECT_TRUE(Choose(logs, kNow - 1).busy_only);
  EXPECT_EQ(Choose(logs, kNow).logs.size(), 6U);
  EXPECT_TRUE(Choose(logs, kNow).overdue);
}

TEST(SweepPlanTest, ThePlannerLeavesASmallShareToASweepWhichEndsAtItsWindow) {
  const auto plan = [](std::int64_t region_bytes, std::optional<std::int64_t> through_ms) {
    CompactionOptions options;
    options.defer_shared = true;
    options.sweep_through_ms = through_ms;
    CompactionSituation situation;
    situation.now_ms = 100 * kMinute;
    CompactionPlan planner(options, situation);
    for (std::int64_t i = 0; i < 10; ++i) {
      planner.Add({Offset(i), Offset(i + 1), i * 10 * kMib, (i + 1) * 10 * kMib, 1, i * kMinute, FileType::kRaw, "o",
                   region_bytes, false});
    }
    return planner.Finish();
  };
  EXPECT_EQ(plan(30 * kMib, std::nullopt).kind, CompactionDecision::Kind::kCompact);
  EXPECT_EQ(plan(31 * kMib, std::nullopt).reason, PlanReason::kShared);
  const CompactionDecision swept = plan(31 * kMib, 0);
  EXPECT_EQ(swept.reason, PlanReason::kSwept);
  EXPECT_EQ(swept.range.end, Offset(1));
}

}  // namespace
}  // namespace lakestream::model::sweep_plan_test
