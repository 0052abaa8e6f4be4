#include "server/cluster/membership.h"

#include <gtest/gtest.h>

#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"
#include "server/cluster/node_record.h"
#include "server/core/settings.h"

namespace lakestream::server {
namespace {

TEST(GatewayMembership, ARegistrationThatArrivesLateLeavesNoSecondNode) {
  SimScheduler sim(1);
  MemoryMetadataStore meta(sim.runtime(), MemoryMetadataOptions());
  Settings settings;
  Membership membership(sim.runtime(), meta, settings);
  ASSERT_TRUE(sim.Run(membership.Join({}, {{SecurityProtocol::kPlaintext, "a", 9092}})).ok());
  const Buffer record = sim.Run(meta.Get({}, NodesPartition(), NodeKey(0))).value()->value;
  ASSERT_TRUE(sim.Run(meta.Put({}, NodesPartition(), NodeKey(1), record, {})).ok());
  ASSERT_TRUE(sim.Run(SleepFor(sim.runtime(), {}, std::chrono::seconds(2))).ok());
  EXPECT_EQ(membership.view()->nodes.size(), 1U);
  EXPECT_EQ(membership.view()->self_id, 0);
}

}  // namespace
}  // namespace lakestream::server
