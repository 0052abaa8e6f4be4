// Consumer groups: their timers, their settings, and what they cost the metadata store.

#include "server/testing/gateway_fixture.h"
#include "server/testing/members.h"

namespace lakestream::server::fixture {
namespace {

using GatewayGroups = GatewayTest;

TEST_F(GatewayGroups, ASilentClassicMemberExpires) {
  Client client = Start().Connect();
  ClassicMember member{.client = client, .session_ms = 10'000};
  Require(member.Join());
  Require(member.Sync());
  Advance(9999ms);
  EXPECT_EQ(member.Heartbeat(), kNone);
  Advance(9999ms);
  EXPECT_EQ(client.ListGroups()["g"], "classic Stable");
  Advance(1ms);
  EXPECT_EQ(client.ListGroups()["g"], "classic Empty");
  EXPECT_EQ(member.Heartbeat(), kUnknownMemberId);
}

TEST_F(GatewayGroups, AClassicMemberThatNeverSyncsExpires) {
  Client client = Start().Connect();
  Require(ClassicMember{.client = client, .session_ms = 10'000}.Join());
  Advance(10s);
  EXPECT_EQ(client.ListGroups()["g"], "classic Empty");
}

TEST_F(GatewayGroups, ConsumerGroupsFollowTheirConfigs) {
  Client client = Start().Connect();
  Require(client.Configure(ConfigsOf::kGroup, "own",
                           {{"consumer.heartbeat.interval.ms", "7000"}, {"consumer.session.timeout.ms", "50000"}}));
  EXPECT_EQ((ConsumerMember{client, "m", "own"}.Heartbeat().heartbeat_interval_ms), 7000);
  EXPECT_EQ((ConsumerMember{client, "m", "usual"}.Heartbeat().heartbeat_interval_ms), 5000);
  Advance(49s);
  EXPECT_EQ(client.ListGroups()["usual"], "consumer Empty");
  EXPECT_EQ(client.ListGroups()["own"], "consumer Stable");
  Advance(1s);
  EXPECT_EQ(client.ListGroups()["own"], "consumer Empty");
}

TEST_F(GatewayGroups, ExpiredOffsetsAndTheirGroupAreRemoved) {
  Client client =
      Start({{"offsets.retention.check.interval.ms", "5000"}, {"offsets.retention.minutes", "1"}}).Connect();
  client.CreateTopic("t");
  const auto commit = [&client](const std::string& group, std::int64_t retention_ms) {
    wire::OffsetCommitRequest request = CommitOf(group, "t", {{0, 1}});
    request.retention_time_ms = retention_ms;
    Require(ErrorOf(client.Call(request, 2)));
  };
  commit("kept", INT64_MAX);
  commit("brief", 1);
  commit("usual", -1);
  Advance(59s);
  EXPECT_EQ(client.ListGroups().size(), 2U);
  EXPECT_EQ(client.Committed("brief"), Offsets());
  Advance(11s);
  EXPECT_EQ(client.ListGroups().size(), 1U);
  EXPECT_EQ(client.Committed("kept"), (Offsets{{0, 1}}));
}

TEST_F(GatewayGroups, ASessionTimeoutHasAMaximum) {
  const Client client = Start({{"group.max.session.timeout.ms", "20000"}}).Connect();
  EXPECT_EQ((ClassicMember{.client = client, .session_ms = 20'001}.Join()), kInvalidSessionTimeout);
  EXPECT_EQ((ClassicMember{.client = client, .session_ms = 20'000}.Join()), kNone);
}

TEST_F(GatewayGroups, AConsumerGroupHasAMaximumSize) {
  const Client client = Start({{"group.consumer.max.size", "2"}}).Connect();
  for (const char* id : {"a", "b"}) EXPECT_EQ((ConsumerMember{client, id}.Heartbeat().error_code), kNone);
  EXPECT_EQ((ConsumerMember{client, "c"}.Heartbeat().error_code), kGroupMaxSizeReached);
}

TEST_F(GatewayGroups, TheMetadataOfAnOffsetHasAMaximumSize) {
  Client client = Start({{"offset.metadata.max.bytes", "3"}}).Connect();
  client.CreateTopic("t");
  EXPECT_EQ(client.Commit("g", "t", {{0, 1}}, "abc"), kNone);
  EXPECT_EQ(client.Commit("g", "t", {{0, 2}}, "abcd"), kOffsetMetadataTooLarge);
  EXPECT_EQ(client.Committed("g"), (Offsets{{0, 1}}));
}

TEST_F(GatewayGroups, SettingsBoundTheConfigsOfAGroup) {
  struct Bounds {
    const char* config;
    const char* min_setting;
    const char* max_setting;
    int min;
    int max;
  };
  constexpr Bounds kBounds[] = {
      {"consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms", "group.consumer.max.session.timeout.ms",
       30'000, 70'000},
      {"consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms",
       "group.consumer.max.heartbeat.interval.ms", 1000, 8000},
      {"share.session.timeout.ms", "group.share.min.session.timeout.ms", "group.share.max.session.timeout.ms", 31'000,
       71'000},
      {"share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms", "group.share.max.heartbeat.interval.ms",
       2000, 9000},
      {"share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms",
       "group.share.max.record.lock.duration.ms", 20'000, 90'000},
      {"share.delivery.count.limit", "group.share.min.delivery.count.limit", "group.share.max.delivery.count.limit", 4,
       20},
      {"share.partition.max.record.locks", "group.share.min.partition.max.record.locks",
       "group.share.max.partition.max.record.locks", 10, 3000},
  };
  Configs settings;
  for (const Bounds& bounds : kBounds) {
    settings[bounds.min_setting] = std::to_string(bounds.min);
    settings[bounds.max_setting] = std::to_string(bounds.max);
  }
  Client client = Start(settings).Connect();
  for (const Bounds& bounds : kBounds) {
    SCOPED_TRACE(bounds.config);
    const auto set = [&](int value) {
      return client.Configure(ConfigsOf::kGroup, "g", {{bounds.config, std::to_string(value)}});
    };
    EXPECT_EQ(set(bounds.min - 1), kInvalidConfig);
    EXPECT_EQ(set(bounds.min), kNone);
    EXPECT_EQ(set(bounds.max), kNone);
    EXPECT_EQ(set(bounds.max + 1), kInvalidConfig);
  }
}

TEST_F(GatewayGroups, TheMigrationPolicyDecidesWhetherAGroupChangesProtocol) {
  struct Case {
    const char* policy;
    ErrorCode consumer_joins_classic_group;
    ErrorCode classic_joins_consumer_group;
    const char* type_after_the_consumer_leaves;
  };
  constexpr Case kCases[] = {
      {"bidirectional", kNone, kNone, "classic"},
      {"upgrade", kNone, kNone, "consumer"},
      {"downgrade", kGroupIdNotFound, kNone, "classic"},
      {"disabled", kGroupIdNotFound, kInconsistentGroupProtocol, "consumer"},
  };
  for (const Case& each : kCases) {
    SCOPED_TRACE(each.policy);
    TestGateway& gateway = Start({{"group.consumer.migration.policy", each.policy}});
    Client client = gateway.Connect();
    ClassicMember classic{client, std::string("classic-") + each.policy};
    Require(classic.Join());
    Require(classic.Sync());
    EXPECT_EQ((ConsumerMember{client, "m", classic.group}.Heartbeat().error_code), each.consumer_joins_classic_group);

    ConsumerMember consumer{client, "m", each.policy};
    Require(consumer.Heartbeat().error_code);
    ClassicMember second{client, each.policy};
    EXPECT_EQ(second.Join(), each.classic_joins_consumer_group);
    consumer.epoch = -1;
    Require(consumer.Heartbeat().error_code);
    // A group goes back only once its classic members have taken their new assignments.
    if (each.classic_joins_consumer_group == kNone) {
      Advance(2s);
      Require(second.Join());
      Require(second.Sync());
    }
    EXPECT_TRUE(client.ListGroups()[each.policy].starts_with(each.type_after_the_consumer_leaves));
    gateway.Stop();
  }
}

TEST_F(GatewayGroups, CommitsWriteOnlyWhatChanged) {
  TestGateway& gateway = Start();
  Client client = gateway.Connect();
  client.CreateTopic("wide", 1000);
  const auto writes = [&](const Offsets& offsets) {
    const double before = gateway.Metric("group_writes_total");
    Require(client.Commit("g", "wide", offsets));
    return gateway.Metric("group_writes_total") - before;
  };
  Offsets offsets = RisingOffsets(1000);
  EXPECT_EQ(writes(offsets), 1 + 4);
  EXPECT_EQ(writes(offsets), 0);
  EXPECT_EQ(writes({{999, 0}}), 1);
  std::vector<Pending<wire::OffsetCommitResponse>> commits;
  for (int i = 0; i < 500; ++i) commits.push_back(client.Send(CommitOf("g", "wide", {{0, i}}), 8));
  for (const auto& commit : commits) Require(ErrorOf(client.Receive(commit)));
  gateway.Kill();
  offsets[0] = 499;
  offsets[999] = 0;
  EXPECT_EQ(gateway.Start().Connect().Committed("g"), offsets);
}

TEST_F(GatewayGroups, IdleGroupsLeaveMemoryAndDeletedOnesLeaveTheStore) {
  TestGateway& gateway = Start();
  Client client = gateway.Connect();
  client.CreateTopic("t");
  Strings names;
  std::vector<Pending<wire::OffsetCommitResponse>> commits;
  for (int i = 1000; i < 2000; ++i) names.push_back(std::to_string(i));
  for (const std::string& name : names) commits.push_back(client.Send(CommitOf(name, "t", {{0, 1}}), 8));
  for (const auto& commit : commits) Require(ErrorOf(client.Receive(commit)));
  gateway.Stop();
  client = gateway.Start().Connect();
  Strings listed;
  for (const auto& group : client.ListGroups()) listed.push_back(group.first);
  EXPECT_EQ(listed, names);
  EXPECT_EQ(gateway.Metric("groups_active"), 0);
  EXPECT_EQ(StoredKeys("gateway/groups/") + StoredKeys("gateway/offsets/"), 2000);

  for (const auto& result : client.Call(wire::DeleteGroupsRequest{names}, 2).results) Require(result.error_code);
  Advance(10s);
  EXPECT_EQ(gateway.Metric("groups_active"), 0);
  EXPECT_GT(StoredKeys("gateway/coordinators/"), 0);
  EXPECT_EQ(StoredKeys("gateway/groups/") + StoredKeys("gateway/offsets/"), 0);
}

TEST_F(GatewayGroups, ANewMemberOfALargeGroupCausesFewWrites) {
  TestGateway& gateway = Start();
  Client client = gateway.Connect();
  client.CreateTopic("t", 120);
  std::vector<ConsumerMember> members;
  const auto grow_to = [&](std::size_t size) {
    while (members.size() < size) members.push_back({client, "m" + std::to_string(members.size())});
    for (int round = 0; round < 5; ++round) {
      for (ConsumerMember& member : members) Require(member.Heartbeat().error_code);
    }
    std::vector<int> owners(120);
    for (const ConsumerMember& member : members) {
      for (const std::int32_t partition : member.owned.at(0).partitions) ++owners.at(partition);
    }
    EXPECT_EQ(owners, std::vector<int>(120, 1));
  };
  grow_to(59);
  const double before = gateway.Metric("group_writes_total");
  grow_to(60);
  EXPECT_LT(gateway.Metric("group_writes_total") - before, 10);
  EXPECT_EQ(client.Call(wire::ConsumerGroupDescribeRequest{{"g"}}, 0).groups.at(0).group_state, "Stable");
}

TEST_F(GatewayGroups, ASilentConsumerExpiresAtTheSuccessorOfItsCoordinator) {
  const Configs settings = {{"group.consumer.session.timeout.ms", "20000"}};
  TestGateway& first = Start(settings);
  Require(ConsumerMember{first.Connect()}.Heartbeat().error_code);
  Advance(15s);
  Client client = Start(settings).Connect();
  first.Kill();
  // The successor does not know the last heartbeat, and so grants a whole session.
  Advance(19s);
  EXPECT_EQ(client.ListGroups()["g"], "consumer Stable");
  Advance(5s);
  EXPECT_EQ(client.ListGroups()["g"], "consumer Empty");
}

}  // namespace
}  // namespace lakestream::server::fixture
