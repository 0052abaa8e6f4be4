// The timeouts of transactions, and the bounds on their IDs.

#include "server/testing/gateway_fixture.h"

namespace lakestream::server::fixture {
namespace {

struct TransactionalProducer {
  ErrorCode Init(std::int32_t timeout_ms = kForeverMs) {
    const auto response = client.Call(wire::InitProducerIdRequest{name, timeout_ms}, 4);
    id = response.producer_id;
    epoch = response.producer_epoch;
    return response.error_code;
  }

  /// Begins a transaction with one record in the topic "t".
  void Begin(const std::string& value) {
    wire::ProduceRequest request = ProduceTo("t", Transactional(Batch({value}, {id, epoch, 0})));
    request.transactional_id = name;
    Require(FirstOf(client.Call(request, 12)).error_code);
  }

  ErrorCode Commit(std::int16_t version = 5) {
    return client.Call(wire::EndTxnRequest{name, id, epoch, true}, version).error_code;
  }

  std::string State() {
    return client.Call(wire::DescribeTransactionsRequest{{name}}, 0).transaction_states.at(0).transaction_state;
  }

  Client client;
  std::string name;
  std::int64_t id = -1;
  std::int16_t epoch = -1;
};

using GatewayTransactions = GatewayTest;

TEST_F(GatewayTransactions, ATimeoutHasAMaximum) {
  TransactionalProducer producer{Start({{"transaction.max.timeout.ms", "20000"}}).Connect(), "p"};
  EXPECT_EQ(producer.Init(20'001), kInvalidTransactionTimeout);
  EXPECT_EQ(producer.Init(20'000), kNone);
}

TEST_F(GatewayTransactions, AnOverdueTransactionIsAborted) {
  TestGateway& gateway = Start({{"transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000"}});
  Client client = gateway.Connect();
  client.CreateTopic("t", 2);
  TransactionalProducer lasting{client, "lasting"};
  Require(lasting.Init());
  lasting.Begin("open");
  TransactionalProducer overdue{client, "overdue"};
  Require(overdue.Init(31'000));
  client.Call(wire::AddPartitionsToTxnRequest{overdue.name, overdue.id, overdue.epoch, {{"t", {1}}}}, 3);
  Advance(30'999ms);
  EXPECT_EQ(overdue.State(), "Ongoing");
  Advance(2s);
  EXPECT_EQ(overdue.State(), "CompleteAbort");
  EXPECT_EQ(overdue.Commit(3), kProducerFenced);
  EXPECT_EQ(gateway.Metric("transaction_timeouts_total"), 1);
  Advance(2s);
  EXPECT_EQ(gateway.Metric("transactions_open"), 1);
  EXPECT_NEAR(gateway.Metric("transaction_oldest_age_seconds"), 35, 1.5);
  EXPECT_EQ(lasting.Commit(), kNone);
  Advance(2s);
  EXPECT_EQ(gateway.Metric("transaction_oldest_age_seconds"), 0);
}

// The store dates its records by the clock of this gateway.
TEST_F(GatewayTransactions, OneExpiresAlthoughTheClockHasGoneBackAndStalled) {
  TestGateway& gateway = Start({{"transaction.abort.timed.out.transaction.cleanup.interval.ms", "1000"}});
  TransactionalProducer producer{gateway.Connect(), "p"};
  producer.client.CreateTopic("t");
  Require(producer.Init(30'000));
  producer.Begin("open");
  gateway.machine().ShiftWall(-1h);
  gateway.machine().SetWallRate(-999'999);
  Advance(29s);
  EXPECT_EQ(producer.State(), "Ongoing");
  Advance(15s);
  EXPECT_EQ(producer.State(), "CompleteAbort");
}

TEST_F(GatewayTransactions, AWaitingConsumerGetsNoOpenBatchOfItsOwnGatewayWhenHintsAreLost) {
  TestGateway& gateway = Start();
  Client client = gateway.Connect();
  client.CreateTopic("t");
  client.Produce("t", Batch({"plain"}));
  TransactionalProducer producer{client, "p"};
  Require(producer.Init());
  gateway.metadata_faults().Always(MetadataOp::kAwaitChange, "", MetadataFault::WatchMissed());
  wire::FetchRequest committed = FetchFrom("t", 1, 5000);
  committed.isolation_level = 1;
  Client consumer = gateway.Connect();
  const auto waiting = consumer.Send(committed, 12);
  Advance(100ms);
  producer.Begin("open");
  client.Produce("t", Batch({"behind it"}));
  EXPECT_EQ(ValuesOf(consumer.Receive(waiting)), Strings());
  Require(producer.Commit());
  EXPECT_EQ(ValuesOf(consumer.Call(committed, 12)), (Strings{"open", "behind it"}));
}

// The first batch opens the entries of all three partitions. In the older protocol, both transactions have one epoch.
TEST_F(GatewayTransactions, AnEntryThatWasOpenedEarlyServesOnlyItsOwnTransaction) {
  Client client = Start().Connect();
  client.CreateTopic("t", 3);
  TransactionalProducer producer{client, "p"};
  Require(producer.Init());
  const auto add = [&](const std::vector<std::int32_t>& partitions) {
    client.Call(wire::AddPartitionsToTxnRequest{"p", producer.id, producer.epoch, {{"t", partitions}}}, 3);
  };
  const auto produce = [&](std::int32_t partition, const std::string& value) {
    wire::ProduceRequest request = ProduceTo("t", Transactional(Batch({value}, {producer.id, producer.epoch, 0})));
    request.transactional_id = "p";
    request.topic_data[0].partition_data[0].index = partition;
    return FirstOf(client.Call(request, 10)).error_code;
  };
  const auto committed = [&](std::int32_t partition) {
    wire::FetchRequest request = FetchFrom("t");
    request.isolation_level = 1;
    request.topics[0].partitions[0].partition = partition;
    return ValuesOf(client.Call(request, 12));
  };
  add({0, 1, 2});
  Require(produce(2, "aborted"));
  client.Produce("t", Batch({"plain"}));
  EXPECT_EQ(committed(0), Strings()) << "the entry of partition 0 is open";
  Require(client.Call(wire::EndTxnRequest{"p", producer.id, producer.epoch, false}, 3).error_code);
  EXPECT_EQ(produce(1, "too late"), kInvalidTxnState);
  add({1});
  Require(produce(1, "committed"));
  Require(producer.Commit(3));
  Advance(1s);
  EXPECT_EQ(committed(0), Strings{"plain"});
  EXPECT_EQ(committed(1), Strings{"committed"});
  EXPECT_EQ(committed(2), Strings());
}

TEST_F(GatewayTransactions, IdsAreBoundedAndExpire) {
  TestGateway& gateway = Start({{"max.transactional.ids.per.user", "32"}, {"transactional.id.expiration.ms", "60000"}});
  Client client = gateway.Connect();
  client.CreateTopic("t");
  int accepted = 0;
  for (int i = 0; i < 40; ++i) {
    const ErrorCode error = TransactionalProducer{client, std::to_string(i)}.Init();
    if (error == kPolicyViolation) continue;
    EXPECT_EQ(error, kNone);
    ++accepted;
  }
  EXPECT_LE(accepted, 32);
  TransactionalProducer busy{client, "0"};
  Require(busy.Init());
  busy.Begin("x");
  gateway.Kill();
  busy.client = gateway.Start().Connect();
  Advance(50s);
  EXPECT_EQ(StoredKeys("/transactions/"), accepted);
  Advance(5min);
  EXPECT_EQ(StoredKeys("/transactions/"), 1);
  EXPECT_EQ(busy.Commit(), kNone);
  wire::FetchRequest committed = FetchFrom("t", 0, 1000);
  committed.isolation_level = 1;
  const wire::FetchResponse fetched = busy.client.Call(committed, 12);
  EXPECT_EQ(ValuesOf(fetched), Strings{"x"});
  const auto& aborted = fetched.responses[0].partitions[0].aborted_transactions;
  EXPECT_TRUE(!aborted || aborted->empty());
}

}  // namespace
}  // namespace lakestream::server::fixture
