// The state of idempotent producers, and the limits of the write path.

#include "server/monitor/staging_report.h"
#include "server/testing/gateway_fixture.h"

namespace lakestream::server::fixture {
namespace {

class GatewayProduce : public GatewayTest {
 protected:
  using Numbers = std::vector<std::int64_t>;

  /// Starts the gateway with the topics "t" and "other".
  Client Serve(const Configs& settings = {}, std::int32_t partitions = 1) {
    gateway.settings = settings;
    Client client = gateway.Start().Connect("team");
    client.CreateTopic("t", partitions);
    client.CreateTopic("other");
    return client;
  }

  /// After the first PUT, appends stay queued until they fill an object.
  void StallWriter() {
    gateway.writer.staging.enabled = false;
    gateway.writer.put_budget_per_second = 0.001;
    gateway.writer.linger_max = 1000s;
    gateway.writer.target_object_bytes = 100'000;
  }
  void FillAnObject() { gateway.Connect("other").Produce("other", BatchOfSize(150'000)); }

  static Buffer Numbered(std::int64_t producer, std::int32_t sequence) { return Batch({"x"}, {producer, 0, sequence}); }

  static Numbers BaseOffsets(const wire::ProduceResponse& response) {
    Numbers offsets;
    for (const auto& partition : response.responses.at(0).partition_responses) {
      Require(partition.error_code);
      offsets.push_back(partition.base_offset);
    }
    return offsets;
  }

  /// Each as "ID:EPOCH:SEQUENCE".
  static Strings Producers(Client& client) {
    const auto response = client.Call(wire::DescribeProducersRequest{.topics = {{"t", {0}}}}, 0);
    Require(response.topics.at(0).partitions.at(0).error_code);
    Strings producers;
    for (const auto& each : response.topics[0].partitions[0].active_producers) {
      producers.push_back(std::to_string(each.producer_id) + ":" + std::to_string(each.producer_epoch) + ":" +
                          std::to_string(each.last_sequence));
    }
    return producers;
  }

  /// New producers send their first batches in a pipeline, and the last `refused` of them must be told to retry.
  static void ExpectCrowd(Client& client, int accepted, int refused) {
    for (int sent = 0, received = 0; sent < accepted + refused;) {
      std::vector<Pending<wire::ProduceResponse>> pipeline;
      while (pipeline.size() < 500 && sent < accepted + refused) {
        pipeline.push_back(client.Send(ProduceTo("t", Numbered(kFirstOfCrowd + sent++, 0)), 9));
      }
      for (const auto& each : pipeline) {
        ASSERT_EQ(FirstOf(client.Receive(each)).error_code, received < accepted ? kNone : kNotLeaderOrFollower)
            << received;
        ++received;
      }
    }
  }

  static constexpr std::int64_t kFirstOfCrowd = 1'000'000;
  TestGateway& gateway = Add();
};

class GatewayStaging : public GatewayTest {
 protected:
  GatewayStaging() : GatewayTest(1) {}
};

TEST_F(GatewayStaging, ALimitIsReportedForAMinute) {
  Client client = Add().Start().Connect();
  client.CreateTopic("t");
  const auto reports = [&](StagingLimit limit) {
    return world().scheduler.Run(GatewaysAtLimit(world().metadata, {}, limit))->size();
  };
  client.Produce("t", BatchOfSize(600'000));
  Advance(59s);
  EXPECT_EQ(reports(StagingLimit::kSize), 1U);
  EXPECT_EQ(reports(StagingLimit::kRate), 0U);
  Advance(6s);
  EXPECT_EQ(reports(StagingLimit::kSize), 0U);
}

TEST_F(GatewayProduce, ProducersExpire) {
  Client client = Serve({{"producer.id.expiration.ms", "60000"}});
  EXPECT_EQ(client.Produce("t", Numbered(1, 0)), 0);
  Advance(59s);
  EXPECT_EQ(Producers(client), Strings{"1:0:0"});
  Advance(2s);
  EXPECT_EQ(Producers(client), Strings());
  EXPECT_EQ(client.TryProduce("t", Numbered(1, 1)), kNotLeaderOrFollower);
  EXPECT_EQ(client.Produce("t", Numbered(1, 1)), 1);
}

TEST_F(GatewayProduce, IdlePartitionsAreReleased) {
  Client client = Serve(
      {{"sequencer.idle.ms", "30000"}, {"max.producers.per.partition", "2"}, {"producer.id.retry.window.ms", "0"}});
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(client.Produce("t", Numbered(i + 1, 0)), i);
    Advance(1ms);
  }
  Advance(29s);
  EXPECT_EQ(gateway.Metric("sequencers"), 1);
  Advance(31s);
  EXPECT_EQ(gateway.Metric("sequencers"), 0);
  EXPECT_EQ(client.Produce("t", Numbered(3, 0)), 2);
  EXPECT_EQ(Producers(client), (Strings{"2:0:0", "3:0:0"}));
}

TEST_F(GatewayProduce, SnapshotsBoundTheReplay) {
  Client client = Serve();
  for (int i = 0; i < 16; ++i) client.Produce("t", Numbered(1, i));
  Advance(15s);
  EXPECT_EQ(gateway.Metric("sequencer_writes_total"), 2);
  client.Produce("t", Numbered(1, 16));
  gateway.Kill();
  client = gateway.Start().Connect();
  Advance(1min);
  for (int i = 12; i < 18; ++i) EXPECT_EQ(client.Produce("t", Numbered(1, i)), i);
  EXPECT_EQ(gateway.Metric("sequencer_replayed_bytes_total"), Numbered(1, 16).size());
}

TEST_F(GatewayProduce, AClaimCostsOneWrite) {
  EXPECT_EQ(BaseOffsets(Serve({}, 1000).Call(ProduceTo("t", Numbered(1, 0), 1000), 9)), Numbers(1000, 0));
  EXPECT_EQ(gateway.Metric("sequencer_writes_total"), 1000);
}

TEST_F(GatewayProduce, ARetryIsRecognizedAfterManyOtherProducers) {
  Client client = Serve({{"max.producers.per.partition", "100"}});
  EXPECT_EQ(client.Produce("t", Numbered(1, 0)), 0);
  ExpectCrowd(client, 300, 0);
  EXPECT_EQ(client.Produce("t", Numbered(1, 0)), 0);
  gateway.Kill();
  EXPECT_EQ(gateway.Start().Connect("team").Produce("t", Numbered(1, 0)), 0);
}

TEST_F(GatewayProduce, AUserWithoutRoomForProducersIsRefusedAlone) {
  Client client = Serve({{"producer.state.memory.bytes", std::to_string(288 * 100)}});
  EXPECT_EQ(client.Produce("t", Numbered(1, 0)), 0);
  ExpectCrowd(client, 99, 11);
  EXPECT_EQ(client.Produce("t", Numbered(1, 0)), 0);
  EXPECT_EQ(client.Produce("t", Numbered(1, 1)), 100);
  EXPECT_EQ(gateway.Connect("other").Produce("other", Numbered(2, 0)), 0);
  EXPECT_TRUE(Reported(gateway, "producers"));
}

TEST_F(GatewayProduce, AFullPartitionRefusesNewProducers) {
  Client client = Serve();
  ExpectCrowd(client, 25'000, 1);
  EXPECT_EQ(client.Produce("t", Numbered(kFirstOfCrowd, 0)), 0);
  EXPECT_TRUE(Reported(gateway, "partition_producers"));
}

TEST_F(GatewayProduce, AFullBufferHoldsRequestsBack) {
  StallWriter();
  gateway.writer.max_queued_bytes = 1'000'000;
  Client client = Serve();
  EXPECT_EQ(client.Produce("t", Numbered(1, 0)), 0);
  // Kafka ignores a trailing fragment, but it stays in memory with its batch.
  std::string padding(200'000, '\0');
  padding[8] = 0x7f;
  const auto send = [&](std::int32_t sequence) {
    wire::ProduceRequest request = ProduceTo("t", Buffer(std::string(Numbered(1, sequence).text()) + padding));
    request.timeout_ms = 0;
    return client.Send(request, 9);
  };
  const std::array queued = {send(1), send(2)};
  Advance(1ms);
  EXPECT_GT(gateway.Metric("produce_buffered_bytes"), 400'000);
  const auto held = FirstOf(client.Receive(send(3)));
  for (const auto& each : queued) EXPECT_EQ(FirstOf(client.Receive(each)).error_code, kRequestTimedOut);
  EXPECT_EQ(held.error_code, kRequestTimedOut);
  EXPECT_NE(held.error_message.value().find("buffer is full"), std::string::npos);
  EXPECT_LT(gateway.Metric("produce_buffered_bytes"), 500'000);
}

TEST_F(GatewayProduce, AWideRequestLeavesRoomInTheWriteBuffer) {
  StallWriter();
  gateway.writer.max_queued_bytes = 8'000'000;
  Client client = Serve();
  client.Produce("t", Batch({"first"}));
  wire::ProduceRequest request = ProduceTo("t", Batch({"x"}), 5000);
  Numbers expected;
  for (auto& partition : request.topic_data[0].partition_data)
    expected.push_back(std::exchange(partition.index, 0) + 1);
  const auto wide = client.Send(request, 9);
  Advance(100ms);
  EXPECT_EQ(gateway.Metric("pool_usage_ratio", "write_buffer"), 1);
  for (int i = 0; i < 20 && !wide.answered(); ++i) FillAnObject();
  EXPECT_EQ(BaseOffsets(client.Receive(wide)), expected);
  EXPECT_TRUE(Reported(gateway, "write_buffer"));
}

TEST_F(GatewayProduce, NewPartitionsReachTheWriterAFewAtATime) {
  StallWriter();
  Client client = Serve({{"max.paced.batches", "4"}}, 500);
  gateway.Connect("other").Produce("other", Batch({"first"}));
  client.Send(ProduceTo("t", Batch({"x"}), 500), 9);
  Advance(1ms);
  EXPECT_GT(gateway.LimitHits("paced_batches"), 0);
  FillAnObject();
  EXPECT_EQ(gateway.Metric("produce_batches_total", "stored"), 2 + 4);
}

TEST_F(GatewayProduce, PacedBatchesKeepTheirOrderAndPartitionsInUseAreNotPaced) {
  Client client = Serve({{"max.paced.batches", "4"}}, 40);
  const auto send = [&](std::int32_t sequence) { return client.Send(ProduceTo("t", Numbered(1, sequence), 40), 9); };
  const std::array paced = {send(0), send(1)};
  for (int i = 0; i < 2; ++i) EXPECT_EQ(BaseOffsets(client.Receive(paced[i])), Numbers(40, i));
  EXPECT_TRUE(Reported(gateway, "paced_batches"));
  const double waits = gateway.LimitHits("paced_batches");
  EXPECT_EQ(BaseOffsets(client.Receive(send(2))), Numbers(40, 2));
  EXPECT_EQ(gateway.LimitHits("paced_batches"), waits);
  EXPECT_EQ(gateway.Metric("pool_usage_ratio", "paced_batches"), 0);
}

TEST_F(GatewayProduce, ALargeBatchTakesOneOfTheValidationThreads) {
  Client client = Serve({{"num.validation.threads", "4"}, {"message.max.bytes", std::to_string(8 * kMiB)}});
  const auto usage = [this] { return gateway.Metric("pool_usage_ratio", "validators"); };
  const auto large = client.Send(ProduceTo("t", BatchOfSize(3 * kMiB)), 9);
  // Validation takes steps, but no virtual time.
  StepUntil(world().scheduler, [&] { return usage() > 0 || large.answered(); }, "the batch is handled");
  EXPECT_EQ(usage(), 0.25);
  EXPECT_EQ(FirstOf(client.Receive(large)).error_code, kNone);
  EXPECT_EQ(usage(), 0);
}

}  // namespace
}  // namespace lakestream::server::fixture
