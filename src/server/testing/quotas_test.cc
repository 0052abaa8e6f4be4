// How long quotas throttle a client. tests/gateway/quotas_test.py shows that its socket is muted meanwhile.

#include <bit>

#include "server/testing/gateway_fixture.h"

namespace lakestream::server::fixture {
namespace {

class GatewayQuotas : public GatewayTest {
 protected:
  /// The throttle time of a request that has this size with the client ID "test". Requires: 200 to 8,000 bytes.
  static std::int32_t ProduceThrottle(Client client, std::size_t request_bytes) {
    const wire::ProduceRequest sample = ProduceTo("t", BatchOfSize(1000));
    const std::size_t overhead =
        sim::ApiVersion::Of<wire::ProduceRequest>(9).EncodeRequest("test", &sample).size() - 1000;
    const wire::ProduceResponse response = client.Call(ProduceTo("t", BatchOfSize(request_bytes - overhead)), 9);
    Require(FirstOf(response).error_code);
    return response.throttle_time_ms;
  }
};

TEST_F(GatewayQuotas, AnIdleClientMayUseAllWindowsButOneAtOnce) {
  Client client = Start({{"quota.window.num", "4"}, {"quota.window.size.seconds", "5"}}).Connect();
  client.CreateTopic("t");
  client.SetQuota("client-id", "test", "producer_byte_rate", 100);
  EXPECT_EQ(ProduceThrottle(client, 1500), 0);
  Advance(1min);
  const std::int64_t start_ms = NowMs();
  EXPECT_EQ(ProduceThrottle(client, 2000), 5000);
  Advance(std::chrono::milliseconds(start_ms + 7000 - NowMs()));
  EXPECT_EQ(ProduceThrottle(client, 300), 1000);
}

TEST_F(GatewayQuotas, AUsersQuotaIsSharedByItsConnections) {
  TestGateway& gateway = Start();
  gateway.Connect().CreateTopic("t");
  gateway.Connect().SetQuota("user", std::nullopt, "producer_byte_rate", 100);
  EXPECT_EQ(ProduceThrottle(gateway.Connect("ann"), 5000), 40'000);
  EXPECT_GT(ProduceThrottle(gateway.Connect("ann", "another"), 200), 40'000);
  EXPECT_EQ(ProduceThrottle(gateway.Connect("bob"), 200), 0);
  EXPECT_EQ(Logged("^quota exceeded quota=producer_byte_rate host=127.0.0.1 principal=User:ann client_id=another$"), 1);
  EXPECT_EQ(Logged("quota exceeded.*bob"), 0);
}

TEST_F(GatewayQuotas, ANewConnectionDoesNotEscapeTheFetchQuota) {
  TestGateway& gateway = Start();
  Client admin = gateway.Connect();
  admin.CreateTopic("t");
  for (int i = 0; i < 3; ++i) admin.Produce("t", BatchOfSize(100'000));
  admin.SetQuota("client-id", std::nullopt, "consumer_byte_rate", 100);
  const auto fetch = [&gateway](const std::string& client_id) {
    const wire::FetchResponse response = gateway.Connect("ann", client_id).Call(FetchFrom("t"), 12);
    EXPECT_EQ(response.throttle_time_ms / 1000, 990);
    return response.responses.empty() ? 0 : RecordsOf(response).size();
  };
  EXPECT_EQ(fetch("a"), 1U);
  EXPECT_EQ(fetch("a"), 0U);
  EXPECT_EQ(fetch("b"), 1U);
}

TEST_F(GatewayQuotas, AThrottledFetchHasNoPartitionsAndOpensNoSession) {
  TestGateway& gateway = Start();
  Client admin = gateway.Connect();
  admin.CreateTopic("t");
  admin.Produce("t", BatchOfSize(2000));
  admin.SetQuota("client-id", std::nullopt, "consumer_byte_rate", 100);
  wire::FetchRequest open = FetchFrom("t");
  open.session_epoch = 0;
  const std::int32_t session = gateway.Connect().Call(open, 12).session_id;
  wire::FetchRequest next{.session_id = session, .session_epoch = 1};
  for (const wire::FetchRequest* request : {&open, &next}) {
    const wire::FetchResponse response = gateway.Connect().Call(*request, 12);
    EXPECT_TRUE(response.responses.empty());
    EXPECT_GT(response.throttle_time_ms, 1000);
    EXPECT_EQ(response.session_id, request->session_id);
  }
  Advance(20s);
  ++next.session_epoch;
  EXPECT_EQ(RecordsOf(gateway.Connect().Call(next, 12)).size(), 1U);
}

TEST_F(GatewayQuotas, ARequestQuotaThrottlesEveryApiForAtMostOneWindow) {
  TestGateway& gateway = Start({{"quota.window.size.seconds", "2"}});
  Client admin = gateway.Connect();
  admin.SetQuota("client-id", "slow", "producer_byte_rate", 7);
  admin.SetQuota("client-id", "slow", "request_percentage", 0.0001);
  const auto described = admin.Call(wire::DescribeClientQuotasRequest(), 1);
  Samples rates;
  for (const auto& [key, bits] : described.entries.value().at(0).values) rates[key] = std::bit_cast<double>(bits);
  EXPECT_EQ(rates, (Samples{{"producer_byte_rate", 7}, {"request_percentage", 0.0001}}));
  EXPECT_EQ(gateway.Connect("ann", "slow").Call(wire::MetadataRequest(), 12).throttle_time_ms, 2000);
  EXPECT_EQ(admin.Call(wire::MetadataRequest(), 12).throttle_time_ms, 0);
  EXPECT_EQ(gateway.Metric("throttled_seconds_total", "all"), 2);
}

TEST_F(GatewayQuotas, AMutationQuotaRefusesChangesOnceItIsOverdrawn) {
  TestGateway& gateway = Start();
  Client admin = gateway.Connect();
  Client slow = gateway.Connect("ann", "slow");
  admin.SetQuota("client-id", "slow", "controller_mutation_rate", 0.01);
  Require(slow.Call(wire::CreateTopicsRequest{.topics = {{"checked", 10, 1}}, .validate_only = true}, 7)
              .topics.at(0)
              .error_code);
  EXPECT_EQ(slow.TryCreateTopic("a", 10), kNone);
  EXPECT_EQ(slow.TryCreateTopic("b", 10), kThrottlingQuotaExceeded);
  const wire::CreatePartitionsResponse grown = slow.GrowTopic("a", 11);
  EXPECT_EQ(grown.results.at(0).error_code, kThrottlingQuotaExceeded);
  EXPECT_NEAR(grown.throttle_time_ms, 990'000, 100);  // the requests take a few milliseconds
  EXPECT_EQ(slow.DeleteTopic("a"), kThrottlingQuotaExceeded);
  EXPECT_NE(slow.DescribeTopic("automatic", /*create=*/true).error_code, kNone);
  for (const char* name : {"checked", "b", "automatic"})
    EXPECT_EQ(admin.DescribeTopic(name).error_code, kUnknownTopicOrPartition);
  // An older client does not know the error, and is muted instead.
  const auto deleted = slow.Call(wire::DeleteTopicsRequest{.topic_names = {"a"}, .timeout_ms = 60'000}, 4);
  EXPECT_EQ(deleted.responses.at(0).error_code, kNone);
  EXPECT_GT(deleted.throttle_time_ms, 990'000);
}

TEST_F(GatewayQuotas, AListingIsChargedForTheGroupsThatItsFilterDrops) {
  TestGateway& gateway = Start();
  Client admin = gateway.Connect();
  admin.CreateTopic("t");
  admin.SetQuota("client-id", std::nullopt, "request_percentage", 0.1);  // 10 ms at once
  const auto free_listings = [&gateway](const std::string& client_id) {
    Client client = gateway.Connect("ann", client_id);
    const wire::ListGroupsRequest request{.states_filter = {"Stable"}};
    int count = 0;
    while (count < 100 && client.Call(request, 4).throttle_time_ms == 0) ++count;
    return count;
  };
  EXPECT_GT(free_listings("early"), 6);
  for (int i = 0; i < 1000; ++i) Require(admin.Commit(std::to_string(i), "t", {{0, 0}}));
  EXPECT_EQ(free_listings("late"), 3);
  EXPECT_EQ(Logged("quota exceeded quota=request_percentage .*client_id=late"), 1);
}

TEST_F(GatewayQuotas, ASearchByTimeCostsMoreThanAskingForTheEnd) {
  TestGateway& gateway = Start();
  Client admin = gateway.Connect();
  admin.CreateTopic("t", 100);
  admin.SetQuota("user", "ann", "request_percentage", 0.1);
  const auto throttle_after = [&gateway](std::int64_t timestamp) {
    wire::ListOffsetsRequest request{.replica_id = -1, .topics = {{.name = "t"}}};
    for (int i = 0; i < 100; ++i)
      request.topics[0].partitions.push_back({.partition_index = i, .timestamp = timestamp});
    gateway.Connect("ann").Call(request, 7);
    return gateway.Connect("ann").Call(wire::MetadataRequest(), 12).throttle_time_ms;
  };
  EXPECT_EQ(throttle_after(-1), 0);
  EXPECT_EQ(throttle_after(0), 1000);
}

TEST_F(GatewayQuotas, EachPartitionThatIsLookedUpIsCharged) {
  constexpr std::int32_t kPartitions = 100;
  TestGateway& gateway = Start();
  Client admin = gateway.Connect();
  admin.CreateTopic("t", kPartitions);
  admin.SetQuota("client-id", std::nullopt, "request_percentage", 0.01);  // 1 ms at once
  int clients = 0;
  const auto throttles = [&](const auto& request, std::int16_t version) {
    Client client = gateway.Connect("ann", std::to_string(++clients));
    client.Call(request, version);
    return client.Call(wire::MetadataRequest(), 12).throttle_time_ms > 0;
  };
  wire::ListOffsetsRequest ends{.topics = {{"t"}}};
  wire::OffsetForLeaderEpochRequest epochs{.topics = {{"t"}}};
  wire::DeleteRecordsRequest trim{.topics = {{"t"}}};
  wire::DescribeProducersRequest producers{.topics = {{"t"}}};
  wire::AlterShareGroupOffsetsRequest reset{"s", {{"t"}}};
  wire::FetchRequest fetch{.topics = {{"t"}}};
  for (std::int32_t i = 0; i < kPartitions; ++i) {
    ends.topics[0].partitions.push_back({.partition_index = i, .timestamp = -1});
    epochs.topics[0].partitions.push_back({i});
    trim.topics[0].partitions.push_back({i});
    producers.topics[0].partition_indexes.push_back(i);
    reset.topics[0].partitions.push_back({i});
    fetch.topics[0].partitions.push_back({i});
  }
  wire::DescribeLogDirsRequest sizes{std::nullopt};
  EXPECT_TRUE(throttles(sizes, 2));
  sizes.topics.emplace().push_back({"t", {0}});
  EXPECT_FALSE(throttles(sizes, 2));
  EXPECT_TRUE(throttles(ends, 7));
  EXPECT_TRUE(throttles(epochs, 4));
  EXPECT_TRUE(throttles(trim, 2));
  EXPECT_TRUE(throttles(producers, 0));
  EXPECT_TRUE(throttles(fetch, 12));
  EXPECT_TRUE(throttles(ProduceTo("t", Batch({"x"}), kPartitions), 9));
  EXPECT_TRUE(throttles(reset, 0));
  EXPECT_TRUE(throttles(wire::DescribeShareGroupOffsetsRequest{{{"s", std::nullopt}}}, 1));
  EXPECT_TRUE(throttles(wire::DeleteShareGroupOffsetsRequest{"s", {{"t"}}}, 0));
}

TEST_F(GatewayQuotas, AConnectionWaitsForUpToASecondBeforeItIsRefused) {
  TestGateway& gateway = Start();
  gateway.Connect().SetQuota("ip", std::nullopt, "connection_creation_rate", 4);
  const auto connect = [&gateway](std::string_view address) {
    const ConnectionVerdict verdict = gateway.AdmitConnection(address);
    return std::pair(verdict.admitted, static_cast<int>(ToMillis(verdict.delay)));
  };
  for (int i = 0; i < 40; ++i) EXPECT_EQ(connect("127.0.0.1"), std::pair(true, 0));
  EXPECT_EQ(gateway.LimitHits("connection_rate"), 0);
  for (const int delay_ms : {250, 500, 750, 1000}) EXPECT_EQ(connect("127.0.0.1"), std::pair(true, delay_ms));
  for (int i = 0; i < 100; ++i) EXPECT_EQ(connect("127.0.0.1"), std::pair(false, 1000));
  EXPECT_EQ(connect("127.0.0.2"), std::pair(true, 0));
  Advance(1s);
  EXPECT_EQ(connect("127.0.0.1"), std::pair(true, 250)) << "a refused connection is not charged";
  EXPECT_EQ(gateway.LimitHits("connection_rate"), 105);
  EXPECT_EQ(Logged("^quota exceeded quota=connection_creation_rate host=127.0.0.1$"), 1);
}

}  // namespace
}  // namespace lakestream::server::fixture
