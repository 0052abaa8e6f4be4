#include "server/groups/commit_rules.h"

#include <gtest/gtest.h>

namespace lakestream::server::groups {
namespace {

using namespace std::chrono_literals;

constexpr std::int64_t kEventMs = 1'800'000'000'000;
constexpr const char* kRandomUuid = "3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b";

/// A restore has assigned the offsets from 10 on again, and a consumer that ran through it commits 20.
class CommitRules : public testing::Test {
 protected:
  DivergingCommit commit_{.offset = 20,
                          .epoch_end = 10,
                          .history_start = 10,
                          .log_end = 30,
                          .stored = 8,
                          .started_ms = kEventMs - 1,
                          .event_ms = kEventMs,
                          .now_ms = kEventMs + 1000};
};

TEST_F(CommitRules, OnlyAClientThatStartedLaterIsBelieved) {
  commit_.now_ms += ToMillis(24h);
  for (const std::int64_t started_ms : {std::int64_t{0}, kEventMs - 1, kEventMs}) {
    commit_.started_ms = started_ms;
    EXPECT_EQ(OffsetToStore(commit_), 10);
  }
  commit_.started_ms = kEventMs + 1;
  EXPECT_EQ(OffsetToStore(commit_), 20);
}

TEST_F(CommitRules, NobodyHasReadBeyondTheEnd) {
  commit_.started_ms = kEventMs + 1;
  commit_.lowered_for = 1h;
  commit_.offset = 30;
  EXPECT_EQ(OffsetToStore(commit_), 30);
  commit_.offset = 31;
  EXPECT_EQ(OffsetToStore(commit_), 10);
}

TEST_F(CommitRules, LoweringEndsAfterFiveMinutes) {
  commit_.lowered_for = 5min - 1ms;
  EXPECT_EQ(OffsetToStore(commit_), 10);
  commit_.lowered_for = 5min;
  EXPECT_EQ(OffsetToStore(commit_), 20);
}

TEST_F(CommitRules, TheResultIsInTheLog) {
  commit_.stored = 31;
  EXPECT_EQ(OffsetToStore(commit_), 10);
  for (const std::int64_t start : {15, 25}) {
    commit_.log_start = start;
    EXPECT_EQ(OffsetToStore(commit_), start);
  }
}

TEST_F(CommitRules, ALateOldPositionLeavesTheGroupWhereItIs) {
  commit_.stored = 12;
  EXPECT_EQ(OffsetToStore(commit_), 12);
  commit_.stored = 25;
  EXPECT_EQ(OffsetToStore(commit_), 20);
}

TEST_F(CommitRules, ProgressEndsTheDoubtForANewCoordinator) {
  commit_.stored = 11;
  DivergingCommit unknown = commit_;
  unknown.started_ms = 0;
  EXPECT_EQ(OffsetToStore(unknown), 20);
  commit_.now_ms = kEventMs + ToMillis(5min);
  EXPECT_EQ(OffsetToStore(commit_), 20);
}

TEST_F(CommitRules, NeitherALoweredNorARestoredOffsetIsProgress) {
  commit_.started_ms = 0;
  commit_.epoch_end = 0;  // the topic had been created again before its backup
  EXPECT_EQ(OffsetToStore(commit_), 8);
  commit_.stored = commit_.log_start = 15;
  EXPECT_EQ(OffsetToStore(commit_), 15);
}

TEST_F(CommitRules, AMemberIdCarriesItsStart) {
  EXPECT_EQ(WithStartTime(kRandomUuid, 0x01a3'185c'5001), "01a3185c-5001-7e3f-8a9b-0c1d2e3f4a5b");
  EXPECT_EQ(StartOfMember("app-01a3185c-5001-7e3f-8a9b-0c1d2e3f4a5b"), 0x01a3'185c'5001);
  EXPECT_EQ(StartOfMember("-" + WithStartTime(kRandomUuid, -5)), 0);
  for (const char* other :
       {"", "m", "app-3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b", "app-01a3185x-5001-7e3f-8a9b-0c1d2e3f4a5b"}) {
    EXPECT_EQ(StartOfMember(other), std::nullopt);
  }
}

TEST_F(CommitRules, AClientThatJoinsAgainIsNotNew) {
  EXPECT_EQ(StartOfClient(std::nullopt, "", true, 900), 900);
  EXPECT_EQ(StartOfClient(std::nullopt, "m", false, 900), 0);
  EXPECT_EQ(StartOfClient(0, "", true, 900), 0);
  EXPECT_EQ(StartOfClient(800, "app-" + WithStartTime(kRandomUuid, 100), false, 900), 100);
  EXPECT_EQ(StartOfClient(100, "", true, 900), 100);
}

TEST_F(CommitRules, AFullTableGivesEveryKeyItsTurn) {
  LoweringTimes times(1);
  const MonotonicTime start;
  times.Note(1, start);
  times.Note(1, start + 9min);
  times.Note(2, start + 9min);
  EXPECT_EQ(times.Since(1, start + 10min), 10min);
  EXPECT_EQ(times.Since(2, start + 10min), 0min);
  times.Note(2, start + 10min);
  EXPECT_EQ(times.Since(1, start + 11min), 0min);
  EXPECT_EQ(times.Since(2, start + 11min), 1min);
}

}  // namespace
}  // namespace lakestream::server::groups
