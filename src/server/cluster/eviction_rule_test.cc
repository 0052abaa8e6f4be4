#include "server/cluster/eviction_rule.h"

#include <gtest/gtest.h>

namespace lakestream::server {
namespace {

class EvictionRuleTest : public testing::Test {
 protected:
  using Peers = EvictionRule::Peers;

  /// Returns the last decision.
  bool Keep(const std::optional<Peers>& peers, int seconds) {
    bool evict = rule_.Update(peers, now_);
    for (int i = 0; i < seconds; ++i) evict = rule_.Update(peers, now_ += std::chrono::seconds(1));
    return evict;
  }

  EvictionRule rule_;
  MonotonicTime now_;
};

TEST_F(EvictionRuleTest, OneHealthyPeerIsEnoughAfterTheConfirmation) {
  const Peers peers{.asked = 2, .members = 1, .cut_off = 1};
  EXPECT_FALSE(Keep(peers, 3));
  EXPECT_TRUE(Keep(peers, 1));
  EXPECT_FALSE(Keep(std::nullopt, 0));
  EXPECT_FALSE(Keep(peers, 3));
}

TEST_F(EvictionRuleTest, ClientsStayWhileTheStoreIsDownForEveryone) {
  EXPECT_FALSE(Keep(Peers{.asked = 2, .cut_off = 2}, 600));
  EXPECT_FALSE(Keep(Peers{.asked = 2, .cut_off = 1}, 600));
  EXPECT_FALSE(Keep(Peers{.asked = 2, .members = 2}, 3));
}

TEST_F(EvictionRuleTest, TheOnlyGatewayKeepsItsClients) { EXPECT_FALSE(Keep(Peers(), 600)); }

TEST_F(EvictionRuleTest, SilenceOfAllPeersCountsAsBeingCutOffAlone) {
  EXPECT_TRUE(Keep(Peers{.asked = 2}, 4));
  EXPECT_FALSE(Keep(Peers{.asked = 2, .cut_off = 1}, 0));
}

}  // namespace
}  // namespace lakestream::server
