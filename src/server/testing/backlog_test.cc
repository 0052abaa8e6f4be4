// Fetch of a backlog that lies in packs, ordinary objects, Parquet files and segments at once.

#include <algorithm>

#include "server/testing/cost_fixture.h"
#include "server/testing/members.h"

namespace lakestream::server::fixture {
namespace {

class GatewayBacklog : public GatewayTest, public testing::WithParamInterface<int> {
 protected:
  GatewayBacklog() : GatewayTest(1) {
    gateway.maintenance = false;
    Client client = writer.Start().Connect();
    client.CreateTopic("segments", 1, {{"cleanup.policy", "compact"}, {"max.compaction.lag.ms", "1000"}});
    client.CreateTopic("files", 1);
    client.CreateTopic("objects", 1, {{"lakestream.staging", "false"}});
    client.CreateTopic("packs", 1);
    Write({"segments", "files"});
    Advance(3min);
    Require(StoredKeys("/cleaning") > 0, "there are segments");
    RepackAll(world(), writer);
    Write(order);
    gateway.Start();
  }

  std::int32_t OneOf(const std::vector<std::int32_t>& values) { return values[random.Below(values.size())]; }

  /// All keys differ, so compaction by key keeps every record.
  void Write(const Strings& topics) {
    Client client = writer.Connect();
    for (int i = 0; i < 100; ++i) {
      const std::string& topic = topics[random.Below(topics.size())];
      const std::string key = std::to_string(written[topic].size());
      written[topic].push_back(topic + key + std::string(OneOf({10, 10, 3000}), 'x'));
      client.Produce(topic, Batch({written[topic].back()}, {}, key));
      Advance(OneOf({1, 500}) * 1ms);
    }
  }

  /// Checks Kafka's limits, and moves the topics that had records to the end, as Java does.
  void FetchOnce(std::int32_t max_bytes, std::int32_t partition_bytes) {
    wire::FetchRequest request{.max_wait_ms = 500, .min_bytes = OneOf({1, 5000}), .max_bytes = max_bytes};
    for (const std::string& topic : order) {
      request.topics.push_back(FetchFrom(topic, std::ssize(received[topic])).topics.at(0));
      request.topics.back().partitions.at(0).partition_max_bytes = partition_bytes;
    }
    const wire::FetchResponse response = gateway.Connect().Call(request, 12);
    std::int64_t total = 0;
    for (const auto& topic : response.responses) {
      Require(topic.partitions.at(0).error_code);
      const std::int64_t bytes = std::ssize(topic.partitions[0].records);
      Strings& values = received[topic.topic];
      int& wait = waits[topic.topic];
      wait = bytes == 0 && values.size() < written[topic.topic].size() ? wait + 1 : 0;
      EXPECT_LE(wait, 4) << topic.topic;
      if (bytes == 0) continue;
      const Strings got = ValuesOf({.responses = {topic}});
      const bool first_batch = total == 0 && got.size() == 1;
      total += bytes;
      EXPECT_TRUE(first_batch || (bytes <= partition_bytes && total <= max_bytes));
      values.insert(values.end(), got.begin(), got.end());
      std::erase(order, topic.topic);
      order.push_back(topic.topic);
    }
    EXPECT_GT(total, 0);
  }

  void DisturbGets(const std::string& topic, const Fault& fault) {
    Advance(1min);  // until compaction by key has stopped replacing segments
    const ListPage all = world().scheduler.Run(world().compacted.List(OpContext(), "", "", 1000)).value();
    for (const ObjectInfo& object : all.objects) {
      if (object.key.find(topic) == std::string::npos) continue;
      gateway.object_faults().Always(ObjectOp::kGet, object.key, fault);
    }
  }

  /// Fetches both topics from their start, and returns the part of the response for `slow`.
  wire::FetchResponse FetchBeside(const std::string& slow, const std::string& healthy) {
    wire::FetchRequest request{.max_wait_ms = 500, .min_bytes = 1, .max_bytes = kMiB};
    request.topics = {FetchFrom(slow, 0).topics.at(0), FetchFrom(healthy, 0).topics.at(0)};
    const wire::FetchResponse response = gateway.Connect().Call(request, 12);
    EXPECT_EQ(ValuesOf({.responses = {response.responses.at(1)}}).at(0), written[healthy].at(0));
    return {.responses = {response.responses.at(0)}};
  }

  /// For `troubled` from its start, and for "packs" at its end.
  wire::FetchRequest BesideATail(const std::string& troubled, std::int32_t max_wait_ms) {
    wire::FetchRequest request{.max_wait_ms = max_wait_ms, .min_bytes = 1, .max_bytes = kMiB};
    request.topics = {FetchFrom(troubled, 0).topics.at(0),
                      FetchFrom("packs", std::ssize(written["packs"])).topics.at(0)};
    return request;
  }

  /// Writes to "packs" while the request waits, and expects a prompt response.
  template <class Request>
  typename Request::Response WakeUp(Client client, const Request& request, std::int16_t version) {
    const auto pending = client.Send(request, version);
    Advance(300ms);
    EXPECT_FALSE(pending.answered());
    gateway.Connect().Produce("packs", Batch({"new"}));
    const std::int64_t produced = NowMs();
    const auto response = client.Receive(pending);
    EXPECT_LT(NowMs() - produced, 100);
    return response;
  }

  TestGateway& writer = Add().UseDistantStores();
  TestGateway& gateway = Add().UseDistantStores();
  Random& random = world().scheduler.Stream("backlog" + std::to_string(GetParam()));
  Strings order = {"segments", "files", "objects", "packs"};
  std::map<std::string, Strings> written;
  std::map<std::string, Strings> received;
  std::map<std::string, int> waits;
};

TEST_P(GatewayBacklog, AnyLimitsDeliverEveryRecordAndStarveNoPartition) {
  while (received != written && !HasFailure()) {
    FetchOnce(OneOf({1, 4000, 50'000}), OneOf({1, 4000, 50'000}));
    if (random.Below(30) == 0) RepackAll(world(), writer);
  }
}

TEST_P(GatewayBacklog, AStalledFileOrSegmentFailsNoOtherPartition) {
  const std::string stalled = order[GetParam() % 2];
  DisturbGets(stalled, Fault::Delay(1min));
  const std::int64_t began = NowMs();
  FetchOnce(kMiB, kMiB);
  EXPECT_LT(NowMs() - began, 2500);
  EXPECT_EQ(received[stalled].size(), 0U);
  EXPECT_GT(received["packs"].size(), 0U);
}

TEST_P(GatewayBacklog, AStalledFileOrSegmentDelaysOnlyOneResponseAndThenGetsAnError) {
  const std::string stalled = order[GetParam() % 2];
  const std::string healthy = GetParam() < 2 ? order[1 - GetParam()] : "packs";
  DisturbGets(stalled, Fault::Delay(1min));
  FetchBeside(stalled, healthy);
  const std::int64_t noticed = NowMs();
  ErrorCode error = ErrorCode::kNone;
  while (error == ErrorCode::kNone && NowMs() - noticed < 20'000) {
    const std::int64_t began = NowMs();
    const wire::FetchResponse response = FetchBeside(stalled, healthy);
    ASSERT_LT(NowMs() - began, 200);
    ASSERT_EQ(response.responses[0].partitions.at(0).records.size(), 0U);
    error = response.responses[0].partitions[0].error_code;
    Advance(500ms);
  }
  EXPECT_EQ(error, ErrorCode::kKafkaStorageError);
  EXPECT_GT(NowMs() - noticed, 10'000);
}

TEST_P(GatewayBacklog, ASlowFileOrSegmentArrivesBesideABusyPartition) {
  const std::string slow = order[GetParam() % 2];
  DisturbGets(slow, Fault::Delay(3s));
  Strings values;
  for (int i = 0; i < 100 && values.empty(); ++i) {
    const wire::FetchResponse response = FetchBeside(slow, GetParam() < 2 ? order[1 - GetParam()] : "packs");
    ASSERT_EQ(response.responses[0].partitions.at(0).error_code, ErrorCode::kNone);
    values = ValuesOf(response);
    Advance(100ms);
  }
  ASSERT_FALSE(values.empty());
  EXPECT_EQ(values, Strings(written[slow].begin(), written[slow].begin() + std::ssize(values)));
}

TEST_P(GatewayBacklog, AStalledFileOrSegmentDelaysNoNewRecord) {
  const std::string stalled = order[GetParam() % 2];
  DisturbGets(stalled, Fault::Delay(1min));
  gateway.Connect().Call(BesideATail(stalled, 100), 12);
  const std::int64_t began = NowMs();
  gateway.Connect().Call(BesideATail(stalled, 100), 12);
  EXPECT_GE(NowMs() - began, 100);
  EXPECT_LT(NowMs() - began, 150);
  const wire::FetchResponse response = WakeUp(gateway.Connect(), BesideATail(stalled, 5000), 12);
  EXPECT_EQ(ValuesOf({.responses = {response.responses.at(1)}}), Strings{"new"});
}

TEST_P(GatewayBacklog, ADamagedFileOrSegmentDelaysNoNewRecord) {
  const std::string damaged = order[GetParam() % 2];
  DisturbGets(damaged, Fault::Fail(Corrupt("wrong checksum")));
  const std::int64_t began = NowMs();
  const ErrorCode error =
      gateway.Connect().Call(BesideATail(damaged, 5000), 12).responses.at(0).partitions.at(0).error_code;
  EXPECT_NE(error, kNone);
  EXPECT_GE(NowMs() - began, 500);
  EXPECT_LT(NowMs() - began, 1000);
  const wire::FetchResponse response = WakeUp(gateway.Connect(), BesideATail(damaged, 5000), 12);
  EXPECT_EQ(response.responses.at(0).partitions.at(0).error_code, error);
  EXPECT_EQ(ValuesOf({.responses = {response.responses.at(1)}}), Strings{"new"});
}

TEST_P(GatewayBacklog, AStalledFileOrSegmentDelaysNoNewRecordOfAShareGroup) {
  const std::string stalled = order[GetParam() % 2];
  DisturbGets(stalled, Fault::Delay(1min));
  writer.Stop();
  Advance(1min);
  Client admin = gateway.Connect();
  Require(admin.DeleteTopic("packs"));
  admin.CreateTopic("packs");
  Require(admin.Configure(ConfigsOf::kGroup, "g", {{"share.auto.offset.reset", "earliest"}}));
  const ShareMember other(gateway.Connect(), "other", "g", "packs");
  ShareMember member(gateway.Connect(), "member", "g", stalled);
  const auto next_fetch = [&](std::int32_t max_wait_ms) {
    wire::ShareFetchRequest request = member.NextFetch(max_wait_ms);
    request.max_records = 1;  // which the stalled partition could supply alone
    request.topics.push_back(request.topics.at(0));
    request.topics.back().topic_id = admin.DescribeTopic("packs").topic_id;
    return request;
  };
  member.client.Call(next_fetch(100), 2);
  std::size_t ranges = 0;
  for (const auto& topic : WakeUp(member.client, next_fetch(5000), 2).responses) {
    ranges += topic.partitions.at(0).acquired_records.size();
  }
  EXPECT_EQ(ranges, 1U);
}

TEST_P(GatewayBacklog, AFileOrSegmentThatRecoversIsDeliveredWithOrWithoutACache) {
  if (GetParam() >= 2) {
    gateway.Stop();
    gateway.reader.cache_bytes = 0;
    gateway.Start();
  }
  const std::string slow = order[GetParam() % 2];
  DisturbGets(slow, Fault::Delay(2500ms));
  EXPECT_EQ(ValuesOf(gateway.Connect().Call(BesideATail(slow, 100), 12)), Strings());
  gateway.object_faults().Heal();
  const std::int64_t began = NowMs();
  EXPECT_EQ(ValuesOf(gateway.Connect().Call(BesideATail(slow, 10'000), 12)).at(0), written[slow].at(0));
  EXPECT_LT(NowMs() - began, 2000);
}

INSTANTIATE_TEST_SUITE_P(Seeds, GatewayBacklog, testing::Range(0, 4));

}  // namespace
}  // namespace lakestream::server::fixture
