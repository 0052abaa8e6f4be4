// Readiness, the metrics of topics and groups, and what they cost the stores.

#include "server/group_state/group_store.h"
#include "server/testing/gateway_fixture.h"

namespace lakestream::server::fixture {
namespace {

class GatewayMonitor : public GatewayTest {
 protected:
  /// Waits for the next survey, and adds up a metric over the gateways.
  Samples Surveyed(const std::vector<TestGateway*>& gateways, const std::string& name) {
    for (const TestGateway* gateway : gateways) gateway->Series(name);  // only a gateway that is scraped measures
    Advance(15s);
    Samples sums;
    for (const TestGateway* gateway : gateways) {
      for (const auto& [labels, value] : gateway->Series(name)) sums[labels] += value;
    }
    return sums;
  }

  double TotalLag(TestGateway& gateway) {
    double total = 0;
    for (const auto& sample : Surveyed({&gateway}, "group_lag_records")) total += sample.second;
    return total;
  }
};

TEST_F(GatewayMonitor, TopicsAndLagAddUpOverACluster) {
  const std::vector<TestGateway*> both = {&Start(), &Start()};
  Client first = both[0]->Connect();
  Client second = both[1]->Connect();
  first.CreateTopic("wide", 1000);
  Advance(5s);
  const Buffer batch = Batch({"a", "b", "c"});
  const auto size = static_cast<double>(batch.size());
  first.Produce("wide", batch, 10);
  second.Produce("wide", batch, 10);
  EXPECT_NE(first.TryProduce("wide", batch.Slice(0, batch.size() - 1)), kNone);
  first.Fetch("wide", 3);
  wire::FetchRequest by_id = FetchFrom("");
  by_id.topics[0].topic_id = first.DescribeTopic("wide").topic_id;
  second.Call(by_id, 13);
  const auto topics = [](double wide) { return Samples{{"(other)", 0}, {"wide", wide}}; };
  EXPECT_EQ(Surveyed(both, "topic_bytes_in_total"), topics(20 * size));
  EXPECT_EQ(Surveyed(both, "topic_records_in_total"), topics(60));
  EXPECT_EQ(Surveyed(both, "topic_bytes_out_total"), topics(3 * size));
  EXPECT_EQ(Surveyed(both, "topic_size_bytes"), topics(20 * size));

  const auto commit = [&](const std::string& group, const Offsets& offsets) {
    if (first.Commit(group, "wide", offsets) != kNone) Require(second.Commit(group, "wide", offsets));
  };
  commit("behind", {{0, 1}, {1, 4}});
  commit("done", {{0, 6}, {999, 0}});
  commit("ahead", {{0, 50}});
  const auto lags = [](double behind) { return Samples{{"behind wide", behind}, {"done wide", 0}, {"ahead wide", 0}}; };
  EXPECT_EQ(Surveyed(both, "group_lag_records"), lags(7));
  first.Call(wire::DeleteRecordsRequest{.topics = {{"wide", {{0, 3}}}}, .timeout_ms = 60'000}, 2);
  EXPECT_EQ(Surveyed(both, "group_lag_records"), lags(5));
  EXPECT_EQ(Surveyed(both, "topic_size_records"), topics(57));
  Require(first.DeleteTopic("wide"));
  EXPECT_EQ(Surveyed(both, "topic_records_in_total"), (Samples{{"(other)", 0}}));
  EXPECT_EQ(Surveyed(both, "group_lag_records"), Samples());
}

TEST_F(GatewayMonitor, ASurveyReadsOnlyTheGroupsThatHaveChanged) {
  TestGateway& gateway = Add();
  gateway.maintenance = false;
  Client client = gateway.Start().Connect();
  client.CreateTopic("t");
  client.Produce("t", Batch({"a", "b"}));
  for (int i = 0; i < 200; ++i) Require(client.Commit(std::to_string(i), "t", {{0, 0}}));
  // A delay of zero counts the scans of these keys alone.
  MetadataFaultPlan& faults = gateway.metadata_faults();
  faults.Always(MetadataOp::kScan, "/lakestream/gateway/offsets/", MetadataFault::Delay(0s));
  faults.Always(MetadataOp::kScan, "/lakestream/gateway/groups/", MetadataFault::Delay(0s));
  EXPECT_EQ(TotalLag(gateway), 400);
  const std::int64_t before = faults.injected(MetadataFaultKind::kDelay);
  EXPECT_GE(before, groups::kSlots);
  Require(client.Commit("7", "t", {{0, 2}}));
  EXPECT_EQ(TotalLag(gateway), 398);
  client.Produce("t", Batch({"c"}));
  EXPECT_EQ(TotalLag(gateway), 598);
  EXPECT_LE(faults.injected(MetadataFaultKind::kDelay) - before, 4);
}

TEST_F(GatewayMonitor, AStartReadsIdleGroupsTogether) {
  TestGateway& gateway = Add();
  gateway.maintenance = false;
  Client client = gateway.Start().Connect();
  client.CreateTopic("t", 3000);
  wire::ProduceRequest ends = ProduceTo("t", Batch({"a", "b"}), 2);
  ends.topic_data[0].partition_data[1].index = 2999;
  client.Call(ends, 12);
  Offsets wide;
  for (int i = 0; i < 3000; ++i) wide[i] = 0;
  std::map<std::string, std::string> by_digest;
  for (int i = 0; i < 2000; ++i) by_digest[groups::GroupKey::Of(std::to_string(i)).digest] = std::to_string(i);
  int place = 0;
  for (const auto& [digest, name] : by_digest) {
    // The offsets of these eight neighbours in a slot do not fit in one page of a scan.
    const bool is_wide = groups::GroupKey::Of(name).slot == 0 && ++place > 2 && place <= 10;
    Require(client.Commit(name, "t", is_wide ? wide : Offsets{{0, 1}}));
  }
  gateway.Stop();
  EXPECT_EQ(TotalLag(gateway.Start()), 1992 + 8 * 4);
  EXPECT_LT(gateway.Calls(MetadataOp::kScan), 1000);
}

TEST_F(GatewayMonitor, ASuccessfulProbeSatisfiesReadinessForItsInterval) {
  TestGateway& gateway = Start({{"readiness.probe.interval.ms", "20000"}});
  EXPECT_TRUE(gateway.Ready().ok());
  gateway.object_faults().Always(ObjectOp::kPut, "", Fault::FailUnavailable());
  Advance(19'999ms);
  EXPECT_TRUE(gateway.Ready().ok());
  Advance(1ms);
  EXPECT_FALSE(gateway.Ready().ok());
  gateway.object_faults().Heal();
  Advance(10s);
  EXPECT_TRUE(gateway.Ready().ok());
}

}  // namespace
}  // namespace lakestream::server::fixture
