// What a process reports of garbage collection once another one makes the passes.

#include "log/holds/holds.h"
#include "log/upkeep/testing/maintenance_world.h"

namespace lakestream::maintenance_test {
namespace {

using CollectionGauges = MaintenanceTest;

TEST_F(CollectionGauges, DoNotOutlastTheFacts) {
  const std::vector<LogId> logs = Create("orders", 1);
  Append(logs);
  ASSERT_TRUE(sim.Run(AddHold(sim.runtime(), meta, OpContext(), "audit", "an audit")).ok());
  collection.shared_interval = 6h;
  const Process& first = Start();
  Wait(1h);
  EXPECT_EQ(first.jobs->stats().holds, 1);
  EXPECT_EQ(first.jobs->stats().wal.last.all.objects, 1);

  Append(logs);
  collection.shared_interval = Duration::zero();
  const Process& second = Start();
  Wait(1h);
  EXPECT_EQ(first.jobs->stats().holds, 1);
  EXPECT_EQ(first.jobs->stats().wal.last.all.objects, 0);
  EXPECT_EQ(second.jobs->stats().wal.last.all.objects, 2);

  ASSERT_TRUE(sim.Run(ReleaseHold(meta, OpContext(), "audit")).ok());
  Wait(1h);
  EXPECT_EQ(first.jobs->stats().holds, 0);
  EXPECT_EQ(second.jobs->stats().holds, 0);
}

}  // namespace
}  // namespace lakestream::maintenance_test
