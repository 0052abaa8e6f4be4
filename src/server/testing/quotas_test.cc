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
    return RecordsOf(response).size();
  };
  EXPECT_EQ(fetch("a"), 1U);
  EXPECT_EQ(fetch("a"), 0U);
  EXPECT_EQ(fetch("b"), 1U);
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

}  // namespace
}  // namespace lakestream::server::fixture
