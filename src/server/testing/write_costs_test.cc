// What producers, commits and takeovers cost the stores. budgets.txt describes each operation.

#include <deque>

#include "server/testing/cost_fixture.h"

namespace lakestream::server::fixture {
namespace {

kafka::BatchProducer InitProducer(Client& client, const std::optional<std::string>& transactional_id = {}) {
  const auto response = client.Call(wire::InitProducerIdRequest{transactional_id, 60'000}, 4);
  Require(response.error_code);
  return {response.producer_id, response.producer_epoch, 0};
}

using ProduceCosts = CostTest;

TEST_P(ProduceCosts, AnIdempotentProducer) {
  kafka::BatchProducer producer = InitProducer(client);
  const auto produce = [&] {
    EXPECT_EQ(client.Produce("t", RandomBatch(1, producer), partitions()), producer.base_sequence);
    ++producer.base_sequence;
  };
  ExpectBudget("first_produce", gateway.Measure(produce));
  ExpectBudget("produce", Usual(gateway, produce));
}

INSTANTIATE_TEST_SUITE_P(Gateway, ProduceCosts, testing::ValuesIn(ShapesUpTo(StoredIn::kObjects)));

class RequestCosts : public CostTest {
 protected:
  /// Writes a record to each partition, and commits one consumed offset. The older protocol announces both first.
  void Transact(kafka::BatchProducer& producer, bool older) {
    if (older) {
      wire::AddPartitionsToTxnRequest add{"p", producer.id, producer.epoch, {{"t"}}};
      for (std::int32_t i = 0; i < partitions(); ++i) add.v3_and_below_topics[0].partitions.push_back(i);
      client.Call(add, 3);
    }
    wire::ProduceRequest produce = ProduceTo("t", Transactional(RandomBatch(1, producer)), partitions());
    produce.transactional_id = "p";
    const wire::ProduceResponse produced = client.Call(produce, older ? 10 : 12);
    for (const auto& partition : produced.responses.at(0).partition_responses) Require(partition.error_code);
    if (older) Require(client.Call(wire::AddOffsetsToTxnRequest{"p", producer.id, producer.epoch, "g"}, 3).error_code);
    wire::TxnOffsetCommitRequest commit{"p", "g", producer.id, producer.epoch};
    commit.topics.push_back({"t", {{0, ++offset}}});
    const std::int16_t version = older ? 3 : 5;
    Require(client.Call(commit, version).topics.at(0).partitions.at(0).error_code);
    const auto ended = client.Call(wire::EndTxnRequest{"p", producer.id, producer.epoch, true}, version);
    Require(ended.error_code);
    if (older) {
      ++producer.base_sequence;
    } else {
      producer.epoch = ended.producer_epoch;
    }
  }

  std::int64_t offset = 0;
};

TEST_P(RequestCosts, AProduceBehindAFirstWrite) {
  client.CreateTopic("unused", 20);
  Client other = gateway.Connect();
  wire::ProduceRequest first = ProduceTo("unused", RandomBatch(1));
  const auto produce = [&] {
    ++first.topic_data[0].partition_data[0].index;
    other.Send(first, 12);
    Advance(0s);
    client.Produce("t", RandomBatch(1), partitions());
  };
  ExpectBudget("produce_behind_first", Usual(gateway, produce));
}

TEST_P(RequestCosts, AnOffsetCommit) {
  Offsets offsets = RisingOffsets(partitions());
  const auto commit = [&] {
    for (auto& each : offsets) ++each.second;
    Require(client.Commit("g", "t", offsets));
  };
  ExpectBudget("commit", Usual(gateway, commit));
  EXPECT_EQ(client.Committed("g"), offsets);
}

TEST_P(RequestCosts, Transactions) {
  for (const bool older : {true, false}) {
    kafka::BatchProducer producer = InitProducer(client, "p");
    const auto transact = [&] { Transact(producer, older); };
    // Without a pause, so that what a transaction does after its response counts toward the next.
    ExpectBudget(older ? "transaction_v1" : "transaction_v2", Usual(gateway, transact, 0s));
    Advance(5s);
    EXPECT_EQ(client.Committed("g"), (Offsets{{0, offset}}));
  }
}

TEST_P(RequestCosts, ATransactionOfLibrdkafka) {
  kafka::BatchProducer producer = InitProducer(client, "p");
  const std::int32_t width = std::min(partitions(), 30);
  const auto transact = [&] {
    wire::AddPartitionsToTxnRequest add{"p", producer.id, producer.epoch, {{"t"}}};
    for (std::int32_t i = 0; i < width; ++i) add.v3_and_below_topics[0].partitions.push_back(i);
    client.Call(add, 3);
    std::deque<Pending<wire::ProduceResponse>> in_flight;
    for (std::int32_t next = 0; next < width || !in_flight.empty(); in_flight.pop_front()) {
      while (next < width && in_flight.size() < 5) {
        wire::ProduceRequest request = ProduceTo("t", Transactional(RandomBatch(1, producer)));
        request.transactional_id = "p";
        request.topic_data[0].partition_data[0].index = next++;
        in_flight.push_back(client.Send(request, 10));
      }
      Require(FirstOf(client.Receive(in_flight.front())).error_code);
    }
    Require(client.Call(wire::EndTxnRequest{"p", producer.id, producer.epoch, true}, 3).error_code);
    ++producer.base_sequence;
  };
  ExpectBudget("transaction_narrow", Usual(gateway, transact, 0s));
}

TEST_P(RequestCosts, AnIdleMinute) {
  client.Produce("t", RandomBatch(1), partitions());
  Advance(2min);
  ExpectBudget("idle_minute", gateway.Measure([this] { Advance(1min); }));
}

INSTANTIATE_TEST_SUITE_P(Gateway, RequestCosts, testing::ValuesIn(ShapesUpTo(StoredIn::kPacks)));

class TakeoverCosts : public CostTest {
 protected:
  /// One record for each partition that moves. Like librdkafka, it has five requests of one partition in flight.
  void ProduceRound(TestGateway& leader) {
    Client connection = leader.Connect();
    std::deque<Pending<wire::ProduceResponse>> in_flight;
    for (std::size_t next = 0; next < moving.size() || !in_flight.empty(); in_flight.pop_front()) {
      while (next < moving.size() && in_flight.size() < 5) {
        wire::ProduceRequest request = ProduceTo("t", RandomBatch(1, producer));
        request.topic_data[0].partition_data[0].index = moving[next++];
        in_flight.push_back(connection.Send(request, 10));
      }
      const auto response = FirstOf(connection.Receive(in_flight.front()));
      Require(response.error_code);
      EXPECT_EQ(response.base_offset, producer.base_sequence);
    }
    ++producer.base_sequence;
  }

  kafka::BatchProducer producer = InitProducer(client);
  std::vector<std::int32_t> moving;
};

TEST_P(TakeoverCosts, AfterACrash) {
  TestGateway* killed = &gateway;
  TestGateway* survivor = &StartDistant();
  const auto topic = client.DescribeTopic("t");
  if (topic.partitions.at(0).leader_id != killed->node_id()) std::swap(killed, survivor);
  for (const auto& partition : topic.partitions) {
    if (partition.leader_id == killed->node_id() && moving.size() < 100) moving.push_back(partition.partition_index);
  }
  Require(survivor->Connect().DescribeTopic("t").error_code);
  for (int i = 0; i < 5; ++i) {
    ProduceRound(*killed);
    Advance(1s);
  }
  Store(*killed);
  killed->Kill();
  ExpectBudget("takeover_idle", survivor->Measure([this] { Advance(5s); }));
  ExpectBudget("takeover_produce", survivor->Measure([&] { ProduceRound(*survivor); }));
}

INSTANTIATE_TEST_SUITE_P(Gateway, TakeoverCosts, testing::ValuesIn(ShapesUpTo(StoredIn::kParquet)));

}  // namespace
}  // namespace lakestream::server::fixture
