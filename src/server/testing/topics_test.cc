// Topics and their tables: settings, limits and sizes.

#include "server/testing/gateway_fixture.h"

namespace lakestream::server::fixture {
namespace {

class GatewayTopics : public GatewayTest {
 protected:
  static std::vector<std::int64_t> PartitionSizes(Client client) {
    const auto response = client.Call(wire::DescribeLogDirsRequest{std::nullopt}, 4);
    std::vector<std::int64_t> sizes;
    for (const auto& partition : response.results.at(0).topics.at(0).partitions)
      sizes.push_back(partition.partition_size);
    return sizes;
  }

  static void CreateWithTable(Client client, const std::string& topic) {
    client.CreateTopic(topic, 1, {{"lakestream.table", "binary"}, {"lakestream.table.commit.interval.ms", "5000"}});
  }
};

TEST_F(GatewayTopics, ARefusedLimitNamesItsUnit) {
  Client client = Start().Connect();
  for (const auto& [name, unit] : Configs{{"retention.ms", "in milliseconds"}, {"retention.bytes", "in bytes"}}) {
    const wire::CreateTopicsRequest request{.topics = {{"t", 1, 1, {}, {{name, "7d"}}}}};
    EXPECT_TRUE(client.Call(request, 7).topics.at(0).error_message.value_or("").ends_with(unit));
  }
  client.CreateTopic("t", 1, {{"retention.ms", "7"}});
}

TEST_F(GatewayTopics, DeletionCanBeDisabled) {
  Client client = Start({{"delete.topic.enable", "false"}}).Connect();
  client.CreateTopic("t");
  client.Produce("t", Batch({"kept"}));
  EXPECT_EQ(client.DeleteTopic("t"), kTopicDeletionDisabled);
  EXPECT_EQ(client.Fetch("t"), Strings{"kept"});
  EXPECT_EQ(Start().Connect().DeleteTopic("t"), kNone);
}

TEST_F(GatewayTopics, ASurvivorLeadsThePartitionsOfAKilledGatewayInALaterEpoch) {
  TestGateway& survivor = Start();
  TestGateway& victim = Start();
  Client client = survivor.Connect();
  client.CreateTopic("t", 2);
  Advance(5s);
  const auto before = client.DescribeTopic("t").partitions;
  const std::size_t moved = before.at(0).leader_id == victim.node_id() ? 0 : 1;
  ASSERT_EQ(before.at(moved).leader_id, victim.node_id());
  victim.Kill();
  Advance(5s);
  const auto after = client.DescribeTopic("t").partitions;
  EXPECT_EQ(after.at(moved).leader_id, survivor.node_id());
  EXPECT_GT(after.at(moved).leader_epoch, before.at(moved).leader_epoch);
}

TEST_F(GatewayTopics, TheSizesOfManyCompactedPartitionsTakeFewReads) {
  constexpr int kCount = 110;
  TestGateway& gateway = Start();
  Client client = gateway.Connect();
  client.CreateTopic("t", kCount, {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "10000"}});
  for (int i = 0; i < 3; ++i) client.Produce("t", Batch({std::string(1000, 'x')}, {}, "key"), kCount);
  const auto last = [](std::size_t partition) { return Batch({std::string(100 * (partition % 3), 'x')}, {}, "last"); };
  wire::ProduceRequest lasts = ProduceTo("t", Buffer(), kCount);
  for (auto& partition : lasts.topic_data[0].partition_data) partition.records = last(partition.index);
  client.Call(lasts, 9);
  EXPECT_GT(std::ranges::min(PartitionSizes(client)), 3000);
  Advance(2min);
  gateway.Stop();  // to empty its caches
  gateway.Start();
  Advance(1s);

  const std::int64_t before = gateway.Calls(MetadataOp::kRead);
  std::vector<std::int64_t> sizes = PartitionSizes(gateway.Connect());
  EXPECT_LT(gateway.Calls(MetadataOp::kRead) - before, kCount / 2);
  // What is left is the last batch and one survivor, which has the same size everywhere.
  for (std::size_t i = 0; i < sizes.size(); ++i) sizes[i] -= std::ssize(last(i));
  EXPECT_EQ(sizes, std::vector<std::int64_t>(kCount, sizes.at(0)));
  EXPECT_GT(sizes[0], 1000);
  EXPECT_LT(sizes[0], 1200);
}

TEST_F(GatewayTopics, NoTableIsCreatedBeyondTheLimit) {
  TestGateway& gateway = Start({{"max.tables", "2"}});
  for (const char* topic : {"a", "b", "c"}) {
    CreateWithTable(gateway.Connect(), topic);
    gateway.Connect().Produce(topic, Batch({"x"}));
    Advance(15s);
  }
  EXPECT_EQ(gateway.Metric("table_records_total"), 2);
  EXPECT_EQ(gateway.Metric("failing_tables"), 1);
  EXPECT_GT(Logged("the deployment has max.tables tables"), 0);
}

TEST_F(GatewayTopics, TablesThatStartTogetherStayWithinTheLimit) {
  TestGateway& gateway = Add({{"table.threads", "4"}, {"max.tables", "2"}});
  gateway.maintenance = false;
  Client client = gateway.Start().Connect();
  gateway.metadata_faults().Always(MetadataOp::kCreateIfAbsent, "/lakestream/gateway/tables/",
                                   MetadataFault::Delay(5s));
  for (const char* topic : {"a", "b", "c", "d"}) {
    client.CreateTopic(topic, 1, {{"lakestream.table", "binary"}});
    client.Produce(topic, Batch({"x"}));
  }
  Advance(3min);
  EXPECT_EQ(gateway.Metric("table_records_total"), 2);
  EXPECT_EQ(gateway.Metric("failing_tables"), 2);
}

TEST_F(GatewayTopics, OnlySoManyTablesAreWrittenAtOnce) {
  TestGateway& gateway = Add({{"table.threads", "3"}});
  gateway.maintenance = false;
  Client client = gateway.Start().Connect();
  const Strings topics = {"a", "b", "c", "d", "e"};
  for (const std::string& topic : topics) {
    client.CreateTopic(topic);
    client.Produce(topic, Batch({"x"}));
  }
  Advance(1min);  // from now on, only tables write objects
  gateway.object_faults().Always(ObjectOp::kPut, "", Fault::Delay(20s));
  for (const std::string& topic : topics)
    Require(client.Configure(ConfigsOf::kTopic, topic, {{"lakestream.table", "binary"}}));
  Advance(15s);
  EXPECT_EQ(gateway.object_faults().injected(FaultKind::kDelay), 3);
  gateway.object_faults().Heal();
  Advance(15s);
  EXPECT_EQ(gateway.Metric("table_records_total"), 5);
}

}  // namespace
}  // namespace lakestream::server::fixture
