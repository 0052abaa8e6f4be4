// How consumers and claims follow a change of gateways.

#include "server/cluster/zone.h"
#include "server/testing/gateway_fixture.h"

namespace lakestream::server::fixture {
namespace {

class GatewayChange : public GatewayTest {
 protected:
  static constexpr std::int32_t kWidth = 8;

  GatewayChange() { first.Connect().CreateTopic("t", kWidth); }

  TestGateway& Join(Configs settings = {}) {
    TestGateway& joined = Start(std::move(settings));
    Advance(3s);
    return joined;
  }
  void Crash(TestGateway& gateway) {
    gateway.Kill();
    Advance(10s);
  }
  /// The gateway keeps its view until the result is released, or its read times out.
  Hold FreezeView(TestGateway& gateway) {
    Hold hold =
        gateway.metadata_faults().HoldNext(MetadataOp::kScan, "/lakestream/gateway/nodes/", HoldPoint::kAfterApply);
    StepUntil(world().scheduler, [&hold] { return hold.reached(); }, "a read of the members");
    return hold;
  }

  static std::int32_t EpochAt(TestGateway& gateway) {
    return gateway.Connect().DescribeTopic("t").partitions.at(0).leader_epoch;
  }
  static wire::FetchRequest FetchIn(std::int32_t epoch, std::int32_t max_wait_ms = 0) {
    wire::FetchRequest request = FetchFrom("t", 0, max_wait_ms);
    request.topics[0].partitions[0].current_leader_epoch = epoch;
    return request;
  }
  static ErrorCode FirstError(const wire::FetchResponse& response) {
    return response.responses.at(0).partitions.at(0).error_code;
  }
  static ErrorCode TryFetch(TestGateway& gateway, std::int32_t epoch) {
    Client client = gateway.Connect();
    client.Fetch("t");  // a connection's first Fetch is never refused
    return FirstError(client.Call(FetchIn(epoch), 12));
  }

  /// Sends a batch to all partitions, and counts those that have it at the offset of its sequence number.
  static int Write(TestGateway& gateway, std::int32_t sequence, const std::string& topic = "t", ZoneId zone = 0) {
    const Buffer batch = Batch({"x"}, {ProducerIdIn(zone, 1), 0, sequence});
    const wire::ProduceResponse response = gateway.Connect().Call(ProduceTo(topic, batch, kWidth), 9);
    int stored = 0;
    for (const auto& partition : response.responses.at(0).partition_responses) {
      if (partition.error_code == kNotLeaderOrFollower) continue;
      EXPECT_EQ(partition.base_offset, sequence);
      ++stored;
    }
    return stored;
  }

  TestGateway& first = Start();
};

TEST_F(GatewayChange, AFetchFromBeforeAJoinIsRefused) {
  const std::int32_t before = EpochAt(first);
  for (TestGateway* gateway : {&first, &Join()}) {
    EXPECT_EQ(TryFetch(*gateway, before), kFencedLeaderEpoch);
    EXPECT_EQ(TryFetch(*gateway, EpochAt(first)), kNone);
    EXPECT_EQ(TryFetch(*gateway, -1), kNone);
  }
}

TEST_F(GatewayChange, AClientThatKeepsItsOldEpochIsRefusedOnceForEachChange) {
  const wire::FetchRequest old = FetchIn(EpochAt(first));
  Client client = first.Connect();
  Require(FirstError(client.Call(old, 12)));
  for (int change = 0; change < 2; ++change) {
    Join();
    EXPECT_EQ(FirstError(client.Call(old, 12)), kFencedLeaderEpoch);
    for (int i = 0; i < 3; ++i) {
      EXPECT_EQ(FirstError(client.Call(old, 12)), kNone);
      EXPECT_EQ(FirstError(first.Connect().Call(old, 12)), kNone) << "on a new connection";
    }
  }
}

TEST_F(GatewayChange, AWaitingFetchAndAnIdleSessionNoticeAJoin) {
  Client plain = first.Connect();
  Client incremental = first.Connect();
  wire::FetchRequest open = FetchIn(EpochAt(first), 10);
  open.session_epoch = 0;
  const std::int32_t session = incremental.Call(open, 12).session_id;
  const wire::FetchRequest next{.max_wait_ms = kForeverMs, .min_bytes = 1, .session_id = session, .session_epoch = 1};
  const auto idle = incremental.Send(next, 12);
  const auto waiting = plain.Send(FetchIn(EpochAt(first), kForeverMs), 12);
  Advance(20s);
  ASSERT_FALSE(waiting.answered() || idle.answered());
  Join();
  Advance(3s);
  ASSERT_TRUE(waiting.answered() && idle.answered());
  EXPECT_EQ(FirstError(plain.Receive(waiting)), kFencedLeaderEpoch);
  EXPECT_EQ(FirstError(incremental.Receive(idle)), kFencedLeaderEpoch);
}

TEST_F(GatewayChange, AnotherTopicsChangePausesNoConsumer) {
  Join();
  const std::int32_t before = EpochAt(first);
  first.Connect().CreateTopic("other", 2);
  Require(first.Connect().GrowTopic("other", 9).results.at(0).error_code);
  Advance(3s);
  ASSERT_GT(EpochAt(first), before);
  EXPECT_EQ(TryFetch(first, before), kNone);
}

TEST_F(GatewayChange, WhileViewsDifferOneGatewayHoldsEachPartition) {
  ASSERT_EQ(Write(first, 0), kWidth);
  Hold hold = FreezeView(first);
  TestGateway& second = Start();
  Advance(500ms);
  ASSERT_LT(EpochAt(first), EpochAt(second));
  EXPECT_EQ(TryFetch(first, EpochAt(second)), kNone);
  EXPECT_EQ(Write(first, 1), kWidth);
  EXPECT_EQ(second.Metric("sequencers"), 0);
  hold.Release();
  Advance(4s);
  for (TestGateway* gateway : {&first, &second}) {
    EXPECT_EQ(gateway->Metric("sequencers"), kWidth / 2);
    EXPECT_EQ(Write(*gateway, 1), kWidth / 2);
    EXPECT_EQ(Write(*gateway, 2), kWidth / 2);
  }
}

TEST_F(GatewayChange, OnlyPartitionsInUseAreClaimed) {
  Client client = first.Connect();
  for (const char* topic : {"empty", "plain", "old"}) client.CreateTopic(topic, kWidth);
  Write(first, 0, "old");
  Advance(6min);
  for (const char* topic : {"plain", "old"}) client.Produce(topic, Batch({"x"}), kWidth);
  Write(first, 0);
  TestGateway& second = Add();
  second.maintenance = false;
  second.Start();
  Advance(3s);
  EXPECT_EQ(second.Metric("sequencers"), kWidth / 2);
  EXPECT_EQ(Write(first, 1) + Write(second, 1), kWidth);
  Crash(first);
  EXPECT_EQ(second.Metric("sequencers"), kWidth);
  EXPECT_EQ(second.stats().leases.held, kWidth);
  EXPECT_EQ(Write(second, 1), kWidth) << "the retries are recognized";
  Advance(6min);
  EXPECT_EQ(second.Metric("sequencers"), 0);
  EXPECT_EQ(Join().Metric("sequencers"), 0);
}

TEST_F(GatewayChange, TheClaimsOfALostZoneAreTakenOver) {
  TestGateway& east = Join({{"broker.rack", "east"}});
  ASSERT_EQ(Write(east, 0, "t", 1), kWidth);
  Crash(east);
  EXPECT_EQ(first.Metric("sequencers"), kWidth);
  EXPECT_EQ(Write(first, 0, "t", 1), kWidth);
  EXPECT_EQ(first.Metric("sequencer_replays_total"), kWidth);
}

TEST_F(GatewayChange, AGatewayThatStartsAloneWaitsForAProducerAndThenTakesAllOver) {
  constexpr std::int32_t kMany = 1100;  // more than are claimed at once
  first.Connect().CreateTopic("wide", kMany);
  first.Connect().Produce("wide", Batch({"x"}, {1, 0, 0}), kMany);
  first.Stop();
  first.Start();
  Advance(3s);
  EXPECT_EQ(first.Metric("sequencers"), 0);
  first.Connect().Produce("wide", Batch({"x"}, {1, 0, 1}));
  Advance(3s);
  EXPECT_EQ(first.Metric("sequencers"), kMany);
}

TEST_F(GatewayChange, ALongReplayOfOtherBatchesWaitsForAProducer) {
  Write(first, 0);
  Crash(first);
  Client client = first.Start().Connect();
  const Buffer large = BatchOfSize(1'000'000);
  for (int i = 0; i < 70; ++i) client.Produce("t", large);
  TestGateway& second = Join();
  EXPECT_EQ(first.Metric("sequencers") + second.Metric("sequencers"), kWidth - 1);
}

}  // namespace
}  // namespace lakestream::server::fixture
