#include "server/cluster/recent_members.h"

#include <gtest/gtest.h>

#include <vector>

namespace lakestream::server {
namespace {

/// Gateway 0 sees these views a minute apart, and stops `minutes` after the last one.
bool UnknownAfterViews(const std::vector<std::vector<std::int32_t>>& views, int minutes = 0) {
  RecentMembers recent;
  MonotonicTime now;
  for (const auto& ids : views) {
    ClusterView view;
    for (const std::int32_t id : ids) view.nodes.emplace_back().id = id;
    if (view.Find(0) != nullptr) view.self_id = 0;
    now += std::chrono::minutes(1);
    recent.Note(view, now);
  }
  return recent.OthersMayBeUnknown(now + std::chrono::minutes(minutes));
}

TEST(RecentMembers, ClientsMayKnowOnlyGatewaysThatLeave) {
  EXPECT_TRUE(UnknownAfterViews({{0}, {0, 1}}));
  EXPECT_TRUE(UnknownAfterViews({{0, 1}, {0}, {0, 1}}));
  EXPECT_TRUE(UnknownAfterViews({{0, 1}, {0, 1, 2}, {0, 2}}));
}

TEST(RecentMembers, OneKnownGatewayIsEnough) {
  EXPECT_FALSE(UnknownAfterViews({{}, {0, 1}}));
  EXPECT_FALSE(UnknownAfterViews({{0, 1, 2}, {0, 2}, {0, 1, 2}, {0, 1}, {0, 1, 2}}));
}

TEST(RecentMembers, TheLastGatewayHasNobodyToName) { EXPECT_FALSE(UnknownAfterViews({{0}, {0, 1}, {0}})); }

TEST(RecentMembers, ClientsRefreshWithinTenMinutes) {
  EXPECT_TRUE(UnknownAfterViews({{0}, {0, 1}}, 9));
  EXPECT_FALSE(UnknownAfterViews({{0}, {0, 1}}, 10));
}

}  // namespace
}  // namespace lakestream::server
