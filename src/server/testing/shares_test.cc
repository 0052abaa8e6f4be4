// Share groups: locks, sessions, quotas and memory.

#include "server/testing/gateway_fixture.h"
#include "server/testing/members.h"

namespace lakestream::server::fixture {
namespace {

class GatewayShares : public GatewayTest {
 protected:
  /// Starts the gateway with the topic "t", and the group "g", which starts at the earliest offset.
  Client Serve(const Configs& settings = {}, Configs configs = {}) {
    gateway.settings = settings;
    Client admin = gateway.Start().Connect();
    admin.CreateTopic("t");
    configs["share.auto.offset.reset"] = "earliest";
    Require(admin.Configure(ConfigsOf::kGroup, "g", configs));
    return admin;
  }

  ShareMember Member(const std::string& id) { return {gateway.Connect(), id}; }
  void Produce(std::size_t count) { gateway.Connect().Produce("t", Batch(Strings(count, "x"))); }

  std::string Progress() {
    const auto response = gateway.Connect().Call(wire::DescribeShareGroupOffsetsRequest{.groups = {{"g"}}}, 1);
    const auto& partition = response.groups.at(0).topics.at(0).partitions.at(0);
    return "start=" + std::to_string(partition.start_offset) + " lag=" + std::to_string(partition.lag);
  }

  /// The offsets of the records that have a dead letter in this topic.
  Strings DeadLetters(const std::string& topic) {
    Strings offsets;
    for (const FetchedRecord& letter : RecordsOf(gateway.Connect().Call(FetchFrom(topic), 12))) {
      offsets.push_back(letter.headers.at("__dlq.errors.offset"));
    }
    return offsets;
  }

  TestGateway& gateway = Add();
};

TEST_F(GatewayShares, ALateAcknowledgementDoesNotAffectTheNextAttempt) {
  Serve({{"group.share.record.lock.duration.ms", "20000"}});
  Produce(2);
  ShareMember member = Member("a");
  ShareMember other = Member("b");
  EXPECT_EQ(member.Poll(), "0-1:1");
  Advance(19'999ms);
  EXPECT_EQ(other.Poll(), "");
  Advance(1ms);
  EXPECT_EQ(other.Poll(), "0-1:2");
  for (const AcknowledgeType type : {kAccept, kRelease, kReject})
    EXPECT_EQ(member.Acknowledge(0, 1, type), kInvalidRecordState);
  EXPECT_EQ(other.Acknowledge(0, 0, kAccept), kNone);
  EXPECT_EQ(other.Acknowledge(1, 1, kRelease), kNone);
  EXPECT_EQ(member.Poll(), "1:3");
}

TEST_F(GatewayShares, RenewalKeepsALockBeyondItsDuration) {
  Serve();
  Produce(3);
  ShareMember member = Member("a");
  EXPECT_EQ(member.Poll(), "0-2:1");
  Advance(29s);
  EXPECT_EQ(member.Acknowledge(0, 0, kRenew), kNone);
  wire::ShareFetchRequest renewal = member.NextFetch();
  renewal.is_renew_ack = true;
  renewal.min_bytes = renewal.max_bytes = renewal.max_records = renewal.batch_size = 0;
  renewal.topics[0].partitions[0].acknowledgement_batches.push_back({1, 1, {kRenew}});
  EXPECT_EQ(Acquired(member.client.Call(renewal, 2)), "");
  Require(member.Heartbeat().error_code);
  Advance(29s);
  EXPECT_EQ(Member("b").Poll(), "2:2");
  EXPECT_EQ(member.Acknowledge(0, 1, kAccept), kNone);
}

TEST_F(GatewayShares, ExpiredLocksCountAsAttempts) {
  Serve({{"group.share.delivery.count.limit", "2"}}, {{"share.record.lock.duration.ms", "15000"}});
  Produce(1);
  ShareMember member = Member("a");
  for (const char* attempt : {"0:1", "0:2"}) {
    EXPECT_EQ(member.Poll(), attempt);
    EXPECT_EQ(Progress(), "start=0 lag=1");
    Advance(15s);
  }
  EXPECT_EQ(Progress(), "start=1 lag=0");
  EXPECT_EQ(member.Poll(), "");
  EXPECT_EQ(member.client.Call(member.NextFetch(), 2).acquisition_lock_timeout_ms, 15'000);
}

TEST_F(GatewayShares, AWaitingFetchIsWoken) {
  Client admin = Serve({{"group.share.partition.max.record.locks", "100"}});
  ShareMember holder = Member("holder");
  ShareMember waiter = Member("waiter");
  const auto expect_woken = [&](std::int64_t offset, int deliveries, const std::function<void()>& event) {
    SCOPED_TRACE(offset);
    const auto fetch = waiter.client.Send(waiter.NextFetch(kForeverMs), 2);
    Advance(1s);
    EXPECT_FALSE(fetch.answered());
    event();
    Advance(10ms);
    EXPECT_TRUE(fetch.answered());
    EXPECT_EQ(Acquired(waiter.client.Receive(fetch)), std::to_string(offset) + ":" + std::to_string(deliveries));
    EXPECT_EQ(waiter.Acknowledge(offset, offset, kAccept), kNone);
  };
  EXPECT_EQ(waiter.Poll(), "");
  expect_woken(0, 1, [&] { Produce(1); });
  Produce(1);
  EXPECT_EQ(holder.Poll(), "1:1");
  expect_woken(1, 2, [&] { Require(holder.Acknowledge(1, 1, kRelease)); });
  Produce(100);
  EXPECT_EQ(holder.Poll(), "2-101:1");
  Produce(1);
  expect_woken(102, 1, [&] { Require(holder.Acknowledge(2, 101, kAccept)); });
  Produce(1);
  EXPECT_EQ(holder.Poll(), "103:1");
  expect_woken(103, 2, [&] { holder.client.Close(); });
  Require(admin.Configure(ConfigsOf::kGroup, "g", {{"share.record.lock.duration.ms", "15000"}}));
  holder = Member("successor");
  Produce(1);
  EXPECT_EQ(holder.Poll(), "104:1");
  // A lock keeps the duration with which it was taken.
  Require(admin.Configure(ConfigsOf::kGroup, "g", {{"share.record.lock.duration.ms", "60000"}}));
  expect_woken(104, 2, [&] { Advance(14s); });
}

TEST_F(GatewayShares, ALastAttemptThatIsNeverAcknowledgedGetsADeadLetter) {
  Client admin = Serve({}, {{"share.delivery.count.limit", "2"}, {"errors.deadletterqueue.topic.name", "dlq.t"}});
  admin.CreateTopic("dlq.t", 1, {{"errors.deadletterqueue.group.enable", "true"}});
  ShareMember member = Member("a");
  const auto let_expire = [&](const char* attempt) {
    EXPECT_EQ(member.Poll(), attempt);
    Advance(31s);
    Require(member.Heartbeat().error_code);
  };
  Produce(1);
  let_expire("0:1");
  let_expire("0:2");
  EXPECT_EQ(DeadLetters("dlq.t"), Strings{"0"});
  Produce(1);
  let_expire("1:1");
  EXPECT_EQ(member.Poll(), "1:2");
  member.client.Close();
  Advance(1s);
  EXPECT_EQ(DeadLetters("dlq.t"), (Strings{"0", "1"}));
  EXPECT_EQ(Progress(), "start=2 lag=0");
}

TEST_F(GatewayShares, ADeadLetterTopicNeedsTheConfiguredPrefix) {
  Client admin = Serve({{"errors.deadletterqueue.topic.name.prefix", "failed-"}});
  admin.CreateTopic("failed-t", 1, {{"errors.deadletterqueue.group.enable", "true"}});
  EXPECT_EQ(admin.Configure(ConfigsOf::kGroup, "g", {{"errors.deadletterqueue.topic.name", "dlq.t"}}), kInvalidConfig);
  EXPECT_EQ(admin.Configure(ConfigsOf::kGroup, "g", {{"errors.deadletterqueue.topic.name", "failed-t"}}), kNone);
  Produce(1);
  ShareMember member = Member("a");
  member.Poll();
  Require(member.Acknowledge(0, 0, kReject));
  Advance(1s);
  EXPECT_EQ(DeadLetters("failed-t"), Strings{"0"});
}

TEST_F(GatewayShares, ASilentMemberIsRemoved) {
  Client admin = Serve({{"group.share.session.timeout.ms", "55000"}},
                       {{"share.session.timeout.ms", "50000"}, {"share.heartbeat.interval.ms", "6000"}});
  const auto state = [&admin](const std::string& group) {
    return admin.Call(wire::ShareGroupDescribeRequest{{group}}, 1).groups.at(0).group_state;
  };
  const ShareMember without_configs(admin, "b", "usual");
  ShareMember member = Member("a");
  EXPECT_EQ(member.Heartbeat().heartbeat_interval_ms, 6000);
  Advance(49'999ms);
  EXPECT_EQ(state("g"), "Stable");
  Advance(1ms);
  EXPECT_EQ(state("g"), "Empty");
  EXPECT_EQ(member.Heartbeat().error_code, kUnknownMemberId);
  EXPECT_EQ(state("usual"), "Stable");
  Advance(5s);
  EXPECT_EQ(state("usual"), "Empty");
}

TEST_F(GatewayShares, AConsumerOverItsQuotaIsThrottledAndAcquiresOnlyWhatItGets) {
  Client admin = Serve();
  for (int i = 0; i < 3; ++i) admin.Produce("t", BatchOfSize(100'000));
  admin.SetQuota("client-id", "slow", "consumer_byte_rate", 100);
  const auto throttled = [](ShareMember& member) {
    const wire::ShareFetchResponse response = member.client.Call(member.NextFetch(500), 2);
    EXPECT_GT(response.throttle_time_ms, 0);
    return Acquired(response);
  };
  ShareMember first(gateway.Connect("ann", "slow"), "a");
  ShareMember second(gateway.Connect("ann", "slow"), "b");
  EXPECT_EQ(throttled(first), "0:1");
  EXPECT_EQ(throttled(second), "");
  EXPECT_EQ(Member("fast").Poll(), "1-2:1");
}

class GatewayShareMemory : public GatewayShares {
 protected:
  void ExpectOtherWorks() {
    Produce(1);
    ShareMember member(gateway.Connect("other"), "other");
    EXPECT_EQ(member.Poll(), "0:1");
    EXPECT_EQ(member.Acknowledge(0, 0, kAccept), kNone);
  }

  Client admin = Serve({{"group.memory.bytes", std::to_string(16 * kMiB)},
                        {"group.share.max.share.sessions", "20"},
                        {"group.share.memory.bytes", std::to_string(kMiB)}});
  Client team = gateway.Connect("team");
};

TEST_F(GatewayShareMemory, OneUsersSubscriptionsLeaveRoomForOthers) {
  wire::ShareGroupHeartbeatRequest request{.member_id = "m", .subscribed_topic_names = ManyTopicNames()};
  const auto join = [&](int group) {
    request.group_id = std::to_string(group);
    return team.Call(request, 1).error_code;
  };
  EXPECT_EQ(join(0), kNone);
  for (int i = 1; i < 19; ++i) join(i);
  EXPECT_EQ(join(19), kCoordinatorLoadInProgress);
  EXPECT_LE(gateway.Metric("group_memory_bytes"), 16 * kMiB);
  ExpectOtherWorks();
}

TEST_F(GatewayShareMemory, OneUsersLocksLeaveRoomForOthers) {
  admin.CreateTopic("wide", 50);
  ShareMember member(team, "a", "busy", "wide");
  team.Call(member.NextFetch(0, 50), 2);
  admin.Produce("wide", Batch(Strings(2000, "x")), 50);
  // Alternating states take the most memory.
  std::vector<std::int8_t> types;
  for (int i = 0; i < 2000; ++i) types.push_back(i % 2 == 0 ? kAccept : kRelease);
  for (int round = 0; round < 10; ++round) {
    wire::ShareFetchRequest fetch = member.NextFetch(100, 50);
    fetch.max_records = 100'000;
    wire::ShareAcknowledgeRequest acknowledge = member.NextAcknowledge();
    for (const auto& topic : team.Call(fetch, 2).responses) {
      for (const auto& partition : topic.partitions) {
        std::int64_t count = 0;
        for (const auto& range : partition.acquired_records) count += range.last_offset - range.first_offset + 1;
        if (count == 2000) acknowledge.topics[0].partitions.push_back({partition.partition_index, {{0, 1999, types}}});
      }
    }
    const wire::ShareAcknowledgeResponse response = team.Call(acknowledge, 2);
    Require(response.error_code);
    for (const auto& topic : response.responses) {
      for (const auto& partition : topic.partitions) Require(partition.error_code);
    }
  }
  EXPECT_GT(gateway.LimitHits("share_memory"), 0);
  ExpectOtherWorks();
}

TEST_F(GatewayShareMemory, OneUsersSessionsLeaveRoomForOthers) {
  for (int i = 0; i < 25; ++i) {
    ShareMember member(team, std::to_string(i), "busy");
    EXPECT_EQ(team.Call(member.NextFetch(), 2).error_code, i < 20 ? kNone : kShareSessionLimitReached) << i;
  }
  ExpectOtherWorks();
}

}  // namespace
}  // namespace lakestream::server::fixture
