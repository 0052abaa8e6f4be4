// The memory of consumer groups is bounded, and shared among users.

#include "server/group_state/group_deletion.h"
#include "server/testing/gateway_fixture.h"
#include "server/testing/members.h"

namespace lakestream::server::fixture {
namespace {

/// The users "team" and "other" may use every topic and group.
class GatewayGroupLimits : public GatewayTest {
 protected:
  explicit GatewayGroupLimits(const std::string& setting, std::int64_t value)
      : gateway(Start(WithAcls({{"group.initial.rebalance.delay.ms", "0"}, {setting, std::to_string(value)}}))) {
    admin.CreateTopic("t", 6);
    admin.Allow("team");
    admin.Allow("other");
  }

  /// Joins the groups PREFIX0, PREFIX1 and so on. Returns "+" for each success and "-" for each retriable refusal.
  static std::string JoinEach(const Client& client, const std::string& prefix, int count, std::size_t bytes = 0) {
    std::string results;
    for (int i = 0; i < count; ++i) {
      const ErrorCode error = ClassicMember{client, prefix + std::to_string(i), bytes}.Join();
      results += error == kNone ? "+" : error == kCoordinatorLoadInProgress ? "-" : ErrorName(error);
    }
    return results;
  }

  void ExpectOtherWorks() {
    ClassicMember member{gateway.Connect("other"), "joined"};
    EXPECT_EQ(member.Join(), kNone);
    EXPECT_EQ(member.Sync(), kNone);
    EXPECT_EQ(member.client.Commit("simple", "t", {{0, 7}}), kNone);
    EXPECT_EQ(member.client.Committed("simple"), (Offsets{{0, 7}}));
  }

  TestGateway& gateway;
  Client admin = gateway.Connect();
  Client team = gateway.Connect("team");
  Client other = gateway.Connect("other");
};

class GatewayGroupCount : public GatewayGroupLimits {
 protected:
  GatewayGroupCount() : GatewayGroupLimits("group.max.active", 20) {}
};

TEST_F(GatewayGroupCount, PendingMemberIdsGiveWay) {
  ClassicMember waiting{other, "waiting"};
  EXPECT_EQ(waiting.Join(5), kMemberIdRequired);
  for (int i = 0; i < 200; ++i) ASSERT_EQ((ClassicMember{team, std::to_string(i)}.Join(5)), kMemberIdRequired);
  EXPECT_EQ(gateway.Metric("groups_active"), 20);
  EXPECT_EQ(waiting.Join(5), kNone);
  ExpectOtherWorks();
  EXPECT_EQ(Logged("group_eviction user=User:team.*group.max.active"), 1);
}

TEST_F(GatewayGroupCount, GroupsWithMembersGiveWayOnlyToASmallerUser) {
  EXPECT_EQ(JoinEach(team, "g", 21), std::string(20, '+') + "-");
  EXPECT_EQ(gateway.LimitHits("group_count"), 1);
  EXPECT_EQ(JoinEach(other, "o", 11), std::string(10, '+') + "-");
  EXPECT_EQ(admin.ListGroups().size(), 30U);
}

TEST_F(GatewayGroupCount, DeniedRequestsLeaveNothing) {
  Client nobody = gateway.Connect("nobody");
  Strings names;
  wire::OffsetFetchRequest fetch;
  for (int i = 0; i < 50; ++i) fetch.groups.emplace_back().group_id = names.emplace_back(std::to_string(i));
  nobody.Call(wire::DescribeGroupsRequest{names}, 5);
  nobody.Call(wire::ConsumerGroupDescribeRequest{names}, 1);
  nobody.Call(wire::DeleteGroupsRequest{names}, 2);
  nobody.Call(fetch, 8);
  EXPECT_EQ(ClassicMember{nobody}.Join(), kGroupAuthorizationFailed);
  EXPECT_EQ(nobody.Commit("g", "t", {{0, 1}}), kGroupAuthorizationFailed);
  EXPECT_EQ(gateway.Metric("groups_active"), 0);
  EXPECT_EQ(gateway.LimitHits("group_eviction"), 0);
}

class GatewayGroupMemory : public GatewayGroupLimits {
 protected:
  static constexpr std::int32_t kLimit = 16 * kMiB;

  GatewayGroupMemory() : GatewayGroupLimits("group.memory.bytes", kLimit) {}

  static ErrorCode Describe(Client& client, const std::string& group) {
    return client.Call(wire::DescribeGroupsRequest{{group}}, 5).groups.at(0).error_code;
  }
};

TEST_F(GatewayGroupMemory, SubscriptionsAreRefusedAtTheLimitAndOthersGetTheirShare) {
  ClassicMember early{team, "early"};
  Require(early.Join());
  Require(early.Sync());
  Require(early.Commit({{0, 1}}));
  EXPECT_EQ(JoinEach(team, "g", 15, kMiB), std::string(13, '+') + "--");
  EXPECT_EQ(early.Heartbeat(), kNone);
  EXPECT_EQ(early.Commit({{0, 2}}), kNone);
  EXPECT_EQ(gateway.LimitHits("group_memory"), 2);
  EXPECT_EQ(Logged("group_memory user="), 1);
  EXPECT_EQ(JoinEach(other, "o", 6, kMiB), "++++++");
  ExpectOtherWorks();
  EXPECT_LE(gateway.Metric("group_memory_bytes"), kLimit);
}

TEST_F(GatewayGroupMemory, AssignmentsAndTopicNamesCount) {
  ClassicMember member{team};
  Require(member.Join());
  EXPECT_EQ(member.Sync(9 * kMiB), kUnknownServerError);
  EXPECT_EQ(gateway.LimitHits("group_size"), 1);
  const auto join = [&](int i) { return ConsumerMember{team, "m", std::to_string(i), ManyTopicNames()}.Heartbeat(); };
  EXPECT_EQ(join(0).error_code, kNone);
  for (int i = 1; i < 14; ++i) join(i);
  EXPECT_EQ(join(14).error_code, kCoordinatorLoadInProgress);
  EXPECT_LE(gateway.Metric("group_memory_bytes"), kLimit);
}

TEST_F(GatewayGroupMemory, OffsetsOfEvictedGroupsAreKept) {
  admin.CreateTopic("wide", 250);
  for (int i = 0; i < 20; ++i)
    Require(team.Commit(std::to_string(i), "wide", RisingOffsets(250), std::string(4096, 'm')));
  EXPECT_GT(gateway.LimitHits("group_eviction"), 0);
  EXPECT_LE(gateway.Metric("group_memory_bytes"), kLimit);
  EXPECT_EQ(team.Committed("0"), RisingOffsets(250));
}

TEST_F(GatewayGroupMemory, ASmallRequestCannotAskForALargeResponse) {
  Require(team.Commit("g", "t", {{0, 1}}, std::string(4096, 'm')));
  wire::OffsetFetchRequest fetch{"g"};
  fetch.topics->push_back({"t", std::vector<std::int32_t>(4000)});
  EXPECT_EQ(team.Call(fetch, 7).error_code, kInvalidRequest);
  EXPECT_EQ(gateway.LimitHits("group_response"), 1);

  EXPECT_EQ(JoinEach(team, "g", 12, kMiB), std::string(12, '+'));
  wire::DescribeGroupsRequest all;
  for (int i = 0; i < 12; ++i) all.groups.push_back("g" + std::to_string(i));
  std::set<ErrorCode> errors;
  for (const auto& group : team.Call(all, 5).groups) errors.insert(group.error_code);
  EXPECT_EQ(errors, (std::set{kNone, kCoordinatorLoadInProgress}));
  for (const std::string& group : all.groups) EXPECT_EQ(Describe(team, group), kNone);
}

TEST_F(GatewayGroupMemory, AFullQueueOfTheOffsetsTopicStillTakesTheCommitsOfOthers) {
  admin.CreateTopic("wide", 1000);
  const auto copies = admin.DescribeTopic("__consumer_offsets", /*create=*/true);
  // Each record repeats the group ID, so this one commit would queue 30 MiB.
  EXPECT_EQ(team.Commit(std::string(32'000, 'g'), "wide", RisingOffsets(1000)), kNone);
  EXPECT_EQ(other.Commit("bystander", "t", {{0, 1}}), kNone);
  Advance(10s);
  int copied = 0;
  for (const auto& partition : copies.partitions) {
    wire::FetchRequest fetch = FetchFrom("__consumer_offsets");
    fetch.topics[0].partitions[0].partition = partition.partition_index;
    for (const FetchedRecord& record : RecordsOf(admin.Call(fetch, 12))) {
      if (record.key.find("bystander") != std::string::npos) ++copied;
    }
  }
  EXPECT_EQ(copied, 1);
  EXPECT_GE(gateway.LimitHits("offsets_topic"), 1);
}

TEST_F(GatewayGroupMemory, RepeatedGroupsAreAnsweredOnce) {
  Require(team.Commit("g", "t", {{0, 1}}));
  wire::OffsetFetchRequest fetch;
  fetch.groups.assign(100, {.group_id = "g", .topics = std::nullopt});
  fetch.groups.emplace_back().group_id = "g";
  const wire::OffsetFetchResponse fetched = team.Call(fetch, 8);
  ASSERT_EQ(fetched.groups.size(), 2U);
  EXPECT_EQ(fetched.groups[0].topics.size(), 1U);
  EXPECT_EQ(fetched.groups[1].topics.size(), 0U);
  EXPECT_EQ(team.Call(wire::DescribeGroupsRequest{Strings(100, "g")}, 5).groups.size(), 1U);
}

TEST_F(GatewayGroupMemory, MoreIsStoredThanFits) {
  gateway.Stop();
  gateway.settings["group.memory.bytes"] = std::to_string(256 * kMiB);
  ClassicMember member{gateway.Start().Connect(), "huge"};
  Require(member.Join());
  EXPECT_EQ(member.Sync(20 * kMiB), kNone);
  EXPECT_EQ(JoinEach(member.client, "g", 20, 2 * kMiB), std::string(20, '+'));
  gateway.Kill();
  gateway.settings["group.memory.bytes"] = std::to_string(kLimit);
  admin = gateway.Start().Connect();
  Advance(5s);
  EXPECT_GE(gateway.LimitHits("group_memory"), 14);
  EXPECT_LE(gateway.Metric("group_memory_bytes"), kLimit);
  ExpectOtherWorks();
  EXPECT_EQ(admin.ListGroups().size(), 23U);
  EXPECT_EQ(Describe(admin, "huge"), kCoordinatorLoadInProgress);

  SimScheduler& scheduler = world().scheduler;
  EXPECT_TRUE(scheduler.Run(groups::DeleteStoredGroup(scheduler.runtime(), world().metadata, "huge", true)).ok());
  EXPECT_FALSE(admin.ListGroups().contains("huge"));
}

}  // namespace
}  // namespace lakestream::server::fixture
