// Lag as time, and which consumers count as stuck.

#include "server/testing/cost_fixture.h"
#include "server/testing/members.h"

namespace lakestream::server::fixture {
namespace {

class GatewayStuck : public GatewayTest {
 protected:
  void Serve(std::int32_t partitions, const Configs& configs = {}) {
    gateway.settings = {{"transaction.max.timeout.ms", "86400000"}};
    gateway.maintenance = !configs.empty();
    member.emplace(gateway.Start().Connect());
    member->client.CreateTopic("t", partitions, configs);
    Join();
  }
  void Join() {
    Require(member->Join());
    Require(member->Sync());
  }
  void Leave() {
    wire::LeaveGroupRequest request{.group_id = "g", .member_id = std::exchange(member->id, "")};
    Require(member->client.Call(request, 2).error_code);
  }
  void Restart() {
    gateway.Stop();
    member.emplace(
        ClassicMember{.client = gateway.Start().Connect(), .id = member->id, .generation = member->generation});
    Advance(10s);
  }

  /// Keeps the member alive and the metrics wanted, and calls `step` each minute. Returns the minutes with an alarm.
  int Live(int minutes, const std::function<void(int)>& step = nullptr) {
    int alarms = 0;
    for (int minute = 1; minute <= minutes; ++minute) {
      Require(member->Heartbeat());
      if (step) step(minute);
      alarms += Stuck().empty() ? 0 : 1;
      Advance(1min);
    }
    return alarms;
  }

  /// Appends a record to each of the first partitions, and returns their end.
  std::int64_t Append(std::int32_t partitions = 1) { return member->client.Produce("t", Batch({"x"}), partitions) + 1; }
  /// Shows that the member commits promptly.
  void KeepUp(int minutes = 3) {
    EXPECT_EQ(Live(minutes, [this](int) { Require(member->Commit({{0, Append()}})); }), 0);
  }
  Samples Stuck() { return gateway.Series("group_stuck_seconds"); }
  /// Also counts what is only possibly stuck.
  bool InReport() { return StoredKeys("stuck-partitions") > 0; }
  bool LagIsExact() { return gateway.Series("group_lag_is_lower_bound").empty(); }
  double LagSeconds() { return gateway.Metric("group_lag_seconds", "g"); }

  /// Leaves a transaction with one record open, and returns the request that aborts it.
  wire::EndTxnRequest BeginTransaction() {
    const auto producer = member->client.Call(wire::InitProducerIdRequest{"writer", 86'400'000}, 4);
    wire::ProduceRequest request =
        ProduceTo("t", Transactional(Batch({"x"}, {producer.producer_id, producer.producer_epoch, 0})));
    request.transactional_id = "writer";
    Require(FirstOf(member->client.Call(request, 12)).error_code);
    return {"writer", producer.producer_id, producer.producer_epoch, false};
  }

  TestGateway& gateway = Add();
  std::optional<ClassicMember> member;
};

TEST_F(GatewayStuck, OnePartitionOfALiveGroupIsNamedUntilItAdvances) {
  Serve(2);
  Require(member->Commit({{0, 0}, {1, 0}}));
  const auto only_first = [this](int) { Require(member->Commit({{0, Append(2)}, {1, 0}})); };
  EXPECT_EQ(Live(10, only_first), 0);
  Live(9, only_first);
  ASSERT_EQ(Stuck().size(), 1U);
  EXPECT_NEAR(Stuck().at("g t 1"), 19 * 60, 20);
  EXPECT_NEAR(LagSeconds(), 19 * 60, 20);
  EXPECT_EQ(StoredKeys("stuck-partitions"), 1);
  // A repeated commit is stored with a new time after 100 minutes.
  EXPECT_EQ(Live(100, only_first), 100);
  Require(member->Commit({{1, 119}}));
  Advance(20s);
  EXPECT_EQ(Stuck(), Samples());
  EXPECT_EQ(LagSeconds(), 0);
  EXPECT_EQ(StoredKeys("stuck-partitions"), 0);
}

TEST_F(GatewayStuck, AGroupThatStopsAltogetherIsReportedWithoutScrapes) {
  Serve(1);
  for (int minute = 0; minute < 20; ++minute) {
    const std::int64_t end = Append();
    Require(minute < 5 ? member->Commit({{0, end}}) : member->Heartbeat());
    Advance(1min);
    if (minute == 12) {
      EXPECT_EQ(StoredKeys("stuck-partitions"), 0);
    }
  }
  EXPECT_EQ(StoredKeys("stuck-partitions"), 1);
  Advance(10min);
  EXPECT_EQ(StoredKeys("stuck-partitions"), 0) << "the member has expired";
}

TEST_F(GatewayStuck, AConsumerThatCommitsHourlyIsNotStuck) {
  Serve(1);
  Require(member->Commit({{0, 0}}));
  const auto hourly = [this](int minute) {
    const std::int64_t end = Append();
    if (minute % 60 == 0) Require(member->Commit({{0, end}}));
  };
  EXPECT_EQ(Live(150, hourly), 0);
  EXPECT_NEAR(LagSeconds(), 30 * 60, 20);
  Restart();
  EXPECT_EQ(Live(25), 0);
  EXPECT_FALSE(InReport()) << "the new gateway knows its pace";
}

TEST_F(GatewayStuck, ThePaceSurvivesARestart) {
  Serve(1);
  KeepUp();
  Append();
  EXPECT_EQ(Live(4), 0);
  Restart();
  EXPECT_EQ(Live(4), 0);
  EXPECT_GT(Live(4), 0);
  Restart();
  Live(1);
  EXPECT_EQ(Stuck().size(), 1U) << "the alert continues";
}

TEST_F(GatewayStuck, AGroupThatNeverAdvancedIsOnlyPossiblyStuckForTwoHours) {
  Serve(1);
  Append();
  Require(member->Commit({{0, 0}}));
  Live(9);
  EXPECT_FALSE(InReport());
  EXPECT_EQ(Live(2), 0);
  EXPECT_TRUE(InReport());
  EXPECT_EQ(Live(108), 0);
  EXPECT_GT(Live(3), 0);
}

TEST_F(GatewayStuck, AConsumerThatKeepsCrashingIsStuckAlthoughNoSurveyMeetsIt) {
  Serve(1);
  Append();
  Require(member->Commit({{0, 0}}));
  Leave();
  for (int minute = 1; minute <= 20; ++minute) {
    Advance(1min);
    if (minute != 10) {
      EXPECT_EQ(Stuck().size(), minute < 10 ? 0U : 1U) << minute;
    }
    if (minute % 5 != 0) continue;
    Join();
    Leave();
  }
  Advance(7min);
  EXPECT_FALSE(InReport()) << "it has been stopped";
}

TEST_F(GatewayStuck, APartitionWithoutACommitIsStuckOnceItGetsARecord) {
  Serve(2);
  Append(2);
  KeepUp(15);
  EXPECT_FALSE(InReport()) << "its consumer may have started at the end";
  Append(2);
  KeepUp(10);
  Live(1);
  EXPECT_NEAR(Stuck().at("g t 1"), 11 * 60, 40);
  Require(member->Commit({{1, 2}}));
  Live(1);
  EXPECT_EQ(Stuck().count("g t 1"), 0U);
}

TEST_F(GatewayStuck, AGroupThatNeverCommitsRaisesNoAlarm) {
  Serve(1);
  const auto append = [this](int) { Append(); };
  EXPECT_EQ(Live(14, append), 0);
  EXPECT_TRUE(InReport());
  EXPECT_EQ(Live(120, append), 0);
}

TEST_F(GatewayStuck, AnOpenOrAbortedTransactionIsNoLag) {
  Serve(1);
  KeepUp();
  const wire::EndTxnRequest abort = BeginTransaction();
  EXPECT_EQ(Live(20), 0);
  EXPECT_NEAR(LagSeconds(), 20 * 60, 20);
  Require(member->client.Call(abort, 5).error_code);
  EXPECT_EQ(Live(25), 0);
  EXPECT_EQ(LagSeconds(), 0);
  EXPECT_TRUE(LagIsExact());
  Append();
  EXPECT_EQ(Live(9), 0) << "the wait begins with the first record that can be read";
  EXPECT_NEAR(LagSeconds(), 9 * 60, 20);
  EXPECT_GT(Live(3), 0);
}

TEST_F(GatewayStuck, TheEndOfACompactedTopicIsNoLag) {
  Serve(1, {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "1000"}, {"delete.retention.ms", "1000"}});
  const auto append = [this](std::string_view key, std::optional<std::string_view> value) {
    kafka::BatchBuilder builder(Compression::kNone, {});
    Require(builder.Append(ToMillis(world().scheduler.runtime().clock.Wall()), key, value).ok(), "the record fits");
    return builder.Finish().value();
  };
  Live(3, [&](int) { Require(member->Commit({{0, member->client.Produce("t", append("kept", "x")) + 1}})); });
  member->client.Produce("t", append("gone", std::nullopt));
  // The last batch is never compacted, unless it was aborted.
  const auto producer = member->client.Call(wire::InitProducerIdRequest{"writer", 60'000}, 4);
  kafka::BatchBuilder builder(Compression::kNone, {producer.producer_id, producer.producer_epoch, 0});
  Require(builder.Append(ToMillis(world().scheduler.runtime().clock.Wall()), "k", "x").ok(), "the record fits");
  wire::ProduceRequest request = ProduceTo("t", Transactional(builder.Finish().value()));
  request.transactional_id = "writer";
  Require(FirstOf(member->client.Call(request, 12)).error_code);
  EXPECT_EQ(Live(25), 0);
  EXPECT_EQ(gateway.Metric("group_lag_records", "g t"), 2);
  EXPECT_EQ(LagSeconds(), 0);
}

TEST_F(GatewayStuck, AgesSurviveRepackingAndAreReadOnce) {
  gateway.UseDistantStores();
  Serve(1);
  Live(6, [this](int) { Append(); });
  ASSERT_GT(RepackAll(world(), gateway), 0);
  Require(member->Commit({{0, 2}}));
  Live(1);
  EXPECT_NEAR(LagSeconds(), 5 * 60, 20) << "the index has only the time of the last record";
  const sim::StoreCost cost = gateway.Measure([this] { Live(2); });
  EXPECT_EQ(cost.gets, 0);
  EXPECT_NEAR(LagSeconds(), 7 * 60, 20);
}

TEST_F(GatewayStuck, AgesInManyParquetFilesAreLowerBoundsUntilEachIsRead) {
  constexpr std::int32_t kPartitions = 500;
  gateway.UseDistantStores();
  Serve(kPartitions);
  Offsets offsets;
  for (std::int32_t i = 0; i < kPartitions; ++i) offsets[i] = 1;
  offsets[kPartitions - 1] = 0;  // the index makes it look no older than the others
  Live(9, [this](int minute) {
    if (minute == 1 || minute > 5) Append(kPartitions);
  });
  ASSERT_GT(RepackAll(world(), gateway), 0);
  Require(member->Commit(offsets));
  const std::int64_t before_ms = NowMs();
  const sim::StoreCost first = gateway.Measure([this] { Advance(20s); });
  EXPECT_FALSE(LagIsExact());
  EXPECT_LE(first.gets, 2 * 64);
  const sim::StoreCost rest = gateway.Measure([this] { Live(3); });
  EXPECT_TRUE(LagIsExact());
  EXPECT_EQ(first.gets + rest.gets, kPartitions);
  EXPECT_NEAR(LagSeconds(), (9 * 60) + (static_cast<double>(NowMs() - before_ms) / 1000), 60);
}

TEST_F(GatewayStuck, TenThousandLaggingPartitionsTakeFewCallsAndSeries) {
  Serve(10'000);
  Append(10'000);
  Offsets offsets;
  for (std::int32_t i = 0; i < 10'000; ++i) offsets[i] = 1;
  Require(member->Commit(offsets));
  Append(10'000);
  const auto reads_in = [this](const std::function<void(int)>& step) {
    const std::int64_t before = gateway.Calls(MetadataOp::kRead);
    Live(1, step);
    return gateway.Calls(MetadataOp::kRead) - before;
  };
  Live(2);
  const std::int64_t idle = reads_in(nullptr);
  for (auto& [partition, offset] : offsets) offset = 0;
  EXPECT_LE(reads_in([&](int) { Require(member->Commit(offsets)); }) - idle, 100);
  Live(15);
  EXPECT_EQ(Stuck().size(), 1U);
  EXPECT_EQ(gateway.Series("group_lag_seconds").size(), 1U);
}

}  // namespace
}  // namespace lakestream::server::fixture
