#include <gtest/gtest.h>

#include "log/catalog/catalog_sweep.h"

namespace lakestream {
namespace {

/// One sweep over tombstones that were all created at time 0. Returns how many were due.
int SweepAt(SweepSchedule& schedule, std::int64_t seconds, int tombstones, int unclean) {
  int due = 0;
  schedule.Begin(WallTimeFromMillis(seconds * 1000));
  for (int i = 0; i < tombstones; ++i) {
    MetadataRecord tombstone;
    tombstone.key = std::to_string(i);
    if (!schedule.IsDue(tombstone)) continue;
    ++due;
    if (i < unclean) schedule.NoteUnclean(tombstone);
  }
  schedule.Complete();
  return due;
}

TEST(SweepSchedule, ChecksCleanStreamsEverLessOftenAndRemembersOnlyTheOthers) {
  SweepSchedule schedule;
  int checks = 0;
  for (std::int64_t minute = 1; minute <= 1024; ++minute) {
    const int due = SweepAt(schedule, 60 * minute, 100, 2);
    ASSERT_TRUE(due == 2 || due == 100) << due;
    checks += due == 100 ? 1 : 0;
    ASSERT_EQ(schedule.size(), 2U);
  }
  EXPECT_EQ(checks, 11);
  EXPECT_EQ(SweepAt(schedule, 60 * 1025, 100, 0), 2);
  EXPECT_EQ(schedule.size(), 0U);
}

TEST(SweepSchedule, NewTombstonesAndInterruptedSweepsAreDue) {
  SweepSchedule schedule;
  SweepAt(schedule, 1000, 1, 0);
  MetadataRecord tombstone;
  schedule.Begin(WallTimeFromMillis(2'000'000));
  EXPECT_TRUE(schedule.IsDue(tombstone));
  EXPECT_EQ(SweepAt(schedule, 2001, 1, 0), 1);
  schedule.Begin(WallTimeFromMillis(2'002'000));
  EXPECT_FALSE(schedule.IsDue(tombstone));
  tombstone.created_ms = 2'003'000;  // the store's clock is ahead
  EXPECT_TRUE(schedule.IsDue(tombstone));
  EXPECT_EQ(SweepAt(schedule, 2000, 1, 0), 1) << "the clock went back";
}

}  // namespace
}  // namespace lakestream
