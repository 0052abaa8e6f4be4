#include "log/backup/backup_claim.h"

#include <gtest/gtest.h>

#include "log/holds/pins.h"
#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

class BackupClaimTest : public testing::Test {
 protected:
  static constexpr Duration kInterval = std::chrono::minutes(5);

  bool Acquire(BackupClaim& claim) { return *sim.Run(claim.Acquire(OpContext(), kInterval)); }
  bool IsFree() {
    BackupClaim claim(sim.runtime(), meta, meta);
    const bool acquired = Acquire(claim);
    Release(claim);
    return acquired;
  }
  void Release(BackupClaim& claim) { (void)sim.Run(claim.Release()); }

  SimScheduler sim{1};
  MemoryMetadataStore meta{sim.runtime()};
  MemoryMetadataStore holder_client{sim.runtime(), meta.backend()};
  BackupClaim holder{sim.runtime(), holder_client, holder_client};
};

TEST_F(BackupClaimTest, LastsUntilItIsReleased) {
  ASSERT_TRUE(Acquire(holder));
  EXPECT_FALSE(IsFree());
  // Every release does this before a backup, and finds a key without a pin.
  ASSERT_TRUE(sim.Run(ExpirePins(sim.runtime(), meta, OpContext(), "")).ok());
  EXPECT_FALSE(IsFree());
  Release(holder);
  EXPECT_TRUE(IsFree());
}

TEST_F(BackupClaimTest, EndsWithItsHolder) {
  ASSERT_TRUE(Acquire(holder));
  meta.backend()->ExpireClient(holder_client.client_id());
  EXPECT_TRUE(IsFree());
}

TEST_F(BackupClaimTest, OneProcessReplacesAHolderThatHangsForThreeIntervals) {
  ASSERT_TRUE(Acquire(holder));
  ASSERT_TRUE(sim.RunFor(3 * kInterval - std::chrono::seconds(1)).ok());
  EXPECT_FALSE(IsFree());
  ASSERT_TRUE(sim.RunFor(std::chrono::seconds(1)).ok());

  std::vector<BackupClaim> rivals(3, BackupClaim(sim.runtime(), meta, meta));
  std::vector<Task<Result<bool>>> attempts;
  attempts.reserve(rivals.size());
  for (BackupClaim& rival : rivals) attempts.push_back(rival.Acquire(OpContext(), kInterval));
  const auto results = sim.Run(WhenAll(sim.runtime(), std::move(attempts)));
  EXPECT_EQ(std::ranges::count_if(*results, [](const Result<bool>& acquired) { return *acquired; }), 1);

  Release(holder);
  EXPECT_FALSE(IsFree());
  for (BackupClaim& rival : rivals) Release(rival);
  EXPECT_TRUE(IsFree());
}

}  // namespace
}  // namespace lakestream
