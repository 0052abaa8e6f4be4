#include "log/upkeep/idle_scans.h"

#include <gtest/gtest.h>

#include "log/upkeep/membership.h"

namespace lakestream::idle_scans_test {
namespace {

using namespace std::chrono_literals;
using Scope = IdleScans::Scope;

TEST(IdleScansTest, PassesFollowChangesAndTheFullOneIsPacedByItsSize) {
  IdleScans scans;
  const MonotonicTime start = MonotonicTime() + 1h;
  EXPECT_EQ(scans.NextPass(start), Scope::kAll);
  CollectionReport report;
  report.compacted.all.objects = 1'000'000;
  scans.NotePass(report, start);
  EXPECT_EQ(scans.NextPass(start + 1min), Scope::kNothing);
  scans.Note({.logs = 1}, 30s, start + 1min);
  EXPECT_EQ(scans.NextPass(start + 3min), Scope::kWal);
  EXPECT_FALSE(scans.SurveyIsDue(start + 4min));
  scans.Note({.logs = 1, .files = 1}, 30s, start + 10min);
  EXPECT_EQ(scans.NextPass(start + 12min), Scope::kAll);
  EXPECT_EQ(scans.NextPass(start + 80min), Scope::kNothing);
  EXPECT_EQ(scans.NextPass(start + 84min), Scope::kAll);

  report.wal.waiting.objects = 1;
  scans.NotePass(report, start + 84min);
  EXPECT_EQ(scans.NextPass(start + 90min), Scope::kWal);
  report.compacted.waiting.objects = 1;
  scans.NotePass(report, start + 90min);
  EXPECT_EQ(scans.NextPass(start + 95min), Scope::kAll);
}

TEST(SweepShareTest, EachWriterHasOneSweeper) {
  const std::vector<SweepShare::Sweeper> all = {{11, 1}, {22, 2}, {33, 3}};
  for (const bool divided : {false, true}) {
    std::vector<int> takers(100);
    int busy = 0;
    for (const SweepShare::Sweeper& self : all) {
      std::vector<SweepShare::Sweeper> peers = all;
      std::erase_if(peers, [&](const auto& peer) { return peer.id == self.id; });
      const SweepShare share(self, peers, divided);
      busy += share.takes_any() ? 1 : 0;
      EXPECT_TRUE(!divided || share.Takes(static_cast<std::uint16_t>(self.writer)));
      for (std::uint16_t writer = 0; writer < 100; ++writer) takers[writer] += share.Takes(writer) ? 1 : 0;
    }
    EXPECT_EQ(takers, std::vector<int>(100, 1));
    EXPECT_EQ(busy, divided ? 3 : 1);
  }
}

}  // namespace
}  // namespace lakestream::idle_scans_test
