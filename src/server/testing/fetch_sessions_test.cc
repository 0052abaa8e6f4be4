// Fetch sessions leave out their idle partitions, and clients must not notice (docs/adr/0069-idle-partitions.md).

#include <algorithm>
#include <array>
#include <tuple>

#include "api/engine_access.h"
#include "log/reader/log_watch.h"
#include "server/testing/gateway_fixture.h"

namespace lakestream::server::fixture {
namespace {

using TopicPartition = std::pair<std::string, std::int32_t>;
using TopicPartitions = std::vector<TopicPartition>;

/// What a client knows about a partition.
struct KnownPartition {
  ErrorCode error = kNone;
  std::int64_t start = -1;
  std::int64_t stable = -1;
  std::int64_t end = -1;
  std::int32_t replica = -1;
  std::string records = {};  ///< of the last response
  friend bool operator==(const KnownPartition&, const KnownPartition&) = default;
};

[[maybe_unused]] void PrintTo(const KnownPartition& known, std::ostream* out) {
  *out << ErrorName(known.error) << " start=" << known.start << " stable=" << known.stable << " end=" << known.end
       << " replica=" << known.replica << " bytes=" << known.records.size();
}

/// Sends only what has changed in `wanted`, and starts again when its session is lost.
struct SessionConsumer {
  using Wanted = std::map<TopicPartition, wire::FetchRequest::FetchPartition>;

  void Assign(const std::string& topic, std::int32_t partitions) {
    for (std::int32_t i = 0; i < partitions; ++i) wanted[{topic, i}] = {.partition = i, .partition_max_bytes = kMiB};
  }

  Pending<wire::FetchResponse> Send(std::int32_t max_wait_ms) {
    wire::FetchRequest request = options;
    request.max_wait_ms = max_wait_ms;
    request.session_id = session;
    request.session_epoch = session == 0 ? 0 : ++epoch;
    const auto fields = [](const auto& one) {
      return std::tie(one.fetch_offset, one.partition_max_bytes, one.current_leader_epoch);
    };
    for (const auto& [key, partition] : wanted) {
      if (session != 0 && sent.contains(key) && fields(sent.at(key)) == fields(partition)) continue;
      request.topics.push_back({.topic = key.first, .partitions = {partition}});
    }
    for (const auto& [key, partition] : sent) {
      if (wanted.contains(key)) continue;
      request.forgotten_topics_data.push_back({.topic = key.first, .partitions = {key.second}});
      known.erase(key);
    }
    sent = wanted;
    return client.Send(request, 12);
  }

  /// Returns the partitions that the response lists.
  TopicPartitions Receive(const Pending<wire::FetchResponse>& pending) {
    const wire::FetchResponse response = client.Receive(pending);
    error = response.error_code;
    if (std::exchange(session, response.session_id) == 0) epoch = 0;
    // These hold only for the response that has them.
    for (auto& [key, one] : known) one = {.start = one.start, .stable = one.stable, .end = one.end};
    TopicPartitions listed;
    for (const auto& topic : response.responses) {
      for (const auto& one : topic.partitions) {
        known[listed.emplace_back(topic.topic, one.partition_index)] = {
            one.error_code,     one.log_start_offset,       one.last_stable_offset,
            one.high_watermark, one.preferred_read_replica, std::string(one.records.Flatten().text())};
      }
    }
    return listed;
  }

  TopicPartitions Poll(std::int32_t max_wait_ms = 1) { return Receive(Send(max_wait_ms)); }

  Client client;
  wire::FetchRequest options{.min_bytes = 1};
  Wanted wanted = {};
  std::map<TopicPartition, KnownPartition> known = {};
  ErrorCode error = kNone;
  Wanted sent = {};
  std::int32_t session = 0;
  std::int32_t epoch = 0;
};

ErrorCode ProduceAt(Client client, const TopicPartition& to, const Buffer& batch,
                    const std::optional<std::string>& transactional_id = std::nullopt) {
  wire::ProduceRequest request = ProduceTo(to.first, batch);
  request.topic_data[0].partition_data[0].index = to.second;
  request.transactional_id = transactional_id;
  return FirstOf(client.Call(request, 12)).error_code;
}

ErrorCode DeleteRecordsBefore(Client client, const TopicPartition& of, std::int64_t offset) {
  const wire::DeleteRecordsRequest request{.topics = {{of.first, {{of.second, offset}}}}, .timeout_ms = 60'000};
  return client.Call(request, 2).topics.at(0).partitions.at(0).error_code;
}

/// Undoes Client::Allow for the topics with a prefix.
void RevokeTopics(Client admin, const std::string& prefix) {
  constexpr std::int8_t kTopic = 2, kPrefixed = 4, kAny = 1;
  const wire::DeleteAclsRequest request{{{kTopic, prefix, kPrefixed, std::nullopt, std::nullopt, kAny, kAny}}};
  Require(admin.Call(request, 3).filter_results.at(0).error_code);
}

/// The user "ann" has a session in which all partitions of the topic "t" are idle.
class GatewayFetchSessions : public GatewayTest {
 protected:
  static constexpr std::int32_t kPartitions = 100;

  void SetUp() override {
    admin_.CreateTopic("t", kPartitions);
    admin_.Allow("ann", "t");
    consumer_.Assign("t", kPartitions);
    ASSERT_EQ(std::ssize(consumer_.Poll()), kPartitions);
    ASSERT_EQ(consumer_.Poll(), TopicPartitions());
  }

  TestGateway& StartWithoutMaintenance(const Configs& settings = {}) {
    TestGateway& gateway = Add(WithAcls(settings));
    gateway.maintenance = false;
    return gateway.Start();
  }

  static TopicPartitions Only(std::int32_t partition) { return {{"t", partition}}; }
  static void Write(Client& client, std::int32_t partition, std::size_t bytes = 1) {
    Require(ProduceAt(client, {"t", partition}, BatchOfSize(bytes)));
  }
  const KnownPartition& Known(std::int32_t partition) const { return consumer_.known.at({"t", partition}); }
  std::int64_t WithError(ErrorCode error) const {
    return std::ranges::count(consumer_.known, error, [](const auto& one) { return one.second.error; });
  }
  Pending<wire::FetchResponse> Wait() {
    Pending<wire::FetchResponse> poll = consumer_.Send(kForeverMs);
    Advance(10ms);
    Require(!poll.answered(), "the poll waits");
    return poll;
  }

  TestGateway& gateway_ = StartWithoutMaintenance();
  Client admin_ = gateway_.Connect();
  SessionConsumer consumer_{gateway_.Connect("ann")};
};

TEST_F(GatewayFetchSessions, APollExaminesOnlyWhatHasChanged) {
  Client producer = StartWithoutMaintenance().Connect();
  for (int round = 0; round < 3; ++round) {
    Advance(2min);
    EXPECT_EQ(consumer_.Poll(), TopicPartitions());
    const std::int64_t before = gateway_.hint_checks();
    for (const std::int32_t partition : {7, 7, 7, 50, 7}) {
      const auto poll = Wait();
      Write(producer, partition);
      EXPECT_EQ(consumer_.Receive(poll), Only(partition));
      EXPECT_EQ(Known(partition).end, ++consumer_.wanted.at({"t", partition}).fetch_offset);
    }
    EXPECT_LT(gateway_.hint_checks() - before, kPartitions);
  }
}

TEST_F(GatewayFetchSessions, ALongPollOutlastsItsSubscription) {
  const auto poll = Wait();
  Advance(5min);
  EXPECT_FALSE(poll.answered());
  Write(admin_, 3);
  Advance(100ms);
  EXPECT_TRUE(poll.answered());
  EXPECT_EQ(consumer_.Receive(poll), Only(3));
}

TEST_F(GatewayFetchSessions, RecordsAreRepeatedUntilTheClientMovesOn) {
  Write(admin_, 3);
  for (int i = 0; i < 3; ++i) EXPECT_EQ(consumer_.Poll(), Only(3));
  consumer_.wanted.at({"t", 3}).fetch_offset = 1;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(consumer_.Poll(), TopicPartitions());
  consumer_.wanted.at({"t", 3}).fetch_offset = 0;
  EXPECT_EQ(consumer_.Poll(), Only(3));
}

TEST_F(GatewayFetchSessions, ARevocationAppliesAtOnceAndIsRepeated) {
  RevokeTopics(admin_, "t");
  for (int i = 0; i < 2; ++i) {
    consumer_.Poll();
    EXPECT_EQ(WithError(kTopicAuthorizationFailed), kPartitions);
  }
  admin_.Allow("ann", "t");
  EXPECT_EQ(std::ssize(consumer_.Poll()), kPartitions);
  EXPECT_EQ(WithError(kNone), kPartitions);
}

TEST_F(GatewayFetchSessions, AnotherConnectionIsAuthorizedAgain) {
  consumer_.client = gateway_.Connect("ann");
  const std::int64_t before = gateway_.hint_checks();
  EXPECT_EQ(consumer_.Poll(), TopicPartitions());
  EXPECT_GE(gateway_.hint_checks() - before, kPartitions);
}

TEST_F(GatewayFetchSessions, ATopicThatWasCreatedAgainIsResolvedAgain) {
  gateway_.metadata_faults().Always(MetadataOp::kAwaitChange, "", MetadataFault::WatchMissed());
  Advance(2min);
  consumer_.Poll();
  Require(admin_.DeleteTopic("t"));
  admin_.CreateTopic("t", 2);
  Write(admin_, 1);
  consumer_.Poll();
  EXPECT_EQ(WithError(kUnknownTopicOrPartition), kPartitions - 2);
  EXPECT_EQ(Known(1).end, 1);
}

TEST_F(GatewayFetchSessions, ADeletionEndsTheWait) {
  const auto poll = Wait();
  Require(admin_.DeleteTopic("t"));
  Advance(1s);
  EXPECT_TRUE(poll.answered());
  consumer_.Receive(poll);
  EXPECT_GT(WithError(kUnknownTopicOrPartition), 0);
}

TEST_F(GatewayFetchSessions, ANewGatewayInTheClientsZoneGetsItsPartitions) {
  consumer_.options.rack_id = "b";
  EXPECT_EQ(consumer_.Poll(), TopicPartitions());
  const std::int32_t replica = StartWithoutMaintenance({{"broker.rack", "b"}}).node_id();
  Advance(2s);
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(std::ssize(consumer_.Poll()), kPartitions);
    EXPECT_EQ(Known(0).replica, replica);
  }
}

TEST_F(GatewayFetchSessions, AShutdownEndsTheWait) {
  const auto poll = Wait();
  gateway_.Stop();
  consumer_.Receive(poll);
  EXPECT_EQ(WithError(kNotLeaderOrFollower), kPartitions);
}

TEST_F(GatewayFetchSessions, DeletedRecordsShowAtOnce) {
  Write(admin_, 3);
  consumer_.wanted.at({"t", 3}).fetch_offset = 1;
  consumer_.Poll();
  gateway_.metadata_faults().Always(MetadataOp::kAwaitChange, "", MetadataFault::WatchMissed());
  Advance(2min);
  consumer_.Poll();
  Require(DeleteRecordsBefore(admin_, {"t", 3}, 1));
  EXPECT_EQ(consumer_.Poll(), Only(3));
  EXPECT_EQ(Known(3).start, 1);
}

TEST_F(GatewayFetchSessions, AMissedNotificationDelaysOnlyAWaitingPollAndForAMinuteAtMost) {
  gateway_.metadata_faults().Always(MetadataOp::kAwaitChange, "", MetadataFault::WatchMissed());
  Advance(2min);
  consumer_.Poll();
  Write(admin_, 3);
  EXPECT_EQ(consumer_.Poll(0), Only(3));
  consumer_.wanted.at({"t", 3}).fetch_offset = 1;
  consumer_.Poll();
  const std::int64_t start_ms = NowMs();
  Write(admin_, 4);
  EXPECT_EQ(consumer_.Poll(kForeverMs), Only(4));
  EXPECT_LE(NowMs() - start_ms, 60'100);
}

TEST_F(GatewayFetchSessions, PartitionsTakeTurnsUnderTheSizeLimit) {
  consumer_.options.max_bytes = 1;
  const auto served = [this] {
    consumer_.Poll();
    const auto found =
        std::ranges::find_if(consumer_.known, [](const auto& one) { return !one.second.records.empty(); });
    return found == consumer_.known.end() ? -1 : found->first.second;
  };
  for (const std::int32_t partition : {9, 5}) Write(admin_, partition);
  for (const std::int32_t partition : {5, 9, 5}) EXPECT_EQ(served(), partition);
  Write(admin_, 70);
  for (const std::int32_t partition : {70, 9, 5, 70}) EXPECT_EQ(served(), partition);
}

TEST_F(GatewayFetchSessions, MinBytesAddsUpWithoutAnEarlyRead) {
  consumer_.options.min_bytes = 2500;
  consumer_.wanted.at({"t", 1}).partition_max_bytes = 1000;  // full after one batch, unlike the idle ones
  const auto poll = Wait();
  const std::int64_t reads = gateway_.stats().reader.reads;
  for (const std::int32_t partition : {1, 2, 3}) {
    EXPECT_FALSE(poll.answered());
    EXPECT_EQ(gateway_.stats().reader.reads, reads);
    Write(admin_, partition, 1000);
    Advance(100ms);
  }
  EXPECT_TRUE(poll.answered());
  EXPECT_EQ(consumer_.Receive(poll).size(), 3U);
}

TEST_F(GatewayFetchSessions, ASilentShardDoesNotHoldUpIdlePartitionsOfOthers) {
  Client producer = StartWithoutMaintenance().Connect();
  Advance(2s);
  consumer_.Poll();
  gateway_.metadata_faults().OnNext(MetadataOp::kRead, "/lakestream/gateway/logs/", MetadataFault::Delay(8s));
  Write(producer, 0);
  consumer_.wanted.at({"t", 0}).fetch_offset = 1;
  const auto poll = Wait();
  for (std::int32_t partition = 1; partition < 9; ++partition) Write(producer, partition);
  Advance(1s);
  EXPECT_TRUE(poll.answered());
  consumer_.Receive(poll);
  EXPECT_EQ(Known(0).error, kKafkaStorageError);
  EXPECT_TRUE(std::ranges::any_of(consumer_.known, [](const auto& one) { return !one.second.records.empty(); }));
}

TEST_F(GatewayFetchSessions, AChangeDuringAPollsReadIsNotLost) {
  Client producer = StartWithoutMaintenance().Connect();
  Write(producer, 3, kMiB / 2);
  Advance(2s);
  consumer_.wanted.at({"t", 0}).partition_max_bytes = 1000;  // so that the poll looks it up
  gateway_.object_faults().Always(ObjectOp::kGet, "", Fault::Delay(1s));
  const std::int64_t start_ms = NowMs();
  const auto poll = Wait();
  Write(producer, 0);
  admin_.Send(FetchFrom("t"), 12);  // its lookup catches up with the hint
  EXPECT_EQ(consumer_.Receive(poll), Only(3));
  consumer_.wanted.at({"t", 3}).fetch_offset = 1;
  EXPECT_EQ(consumer_.Poll(kForeverMs), Only(0));
  EXPECT_LT(NowMs() - start_ms, 5000);
}

TEST_F(GatewayFetchSessions, AChangeDuringALookupIsNotLost) {
  Client producer = StartWithoutMaintenance().Connect();
  Advance(2s);
  consumer_.Poll();
  gateway_.metadata_faults().OnNext(MetadataOp::kRead, "/lakestream/gateway/logs/", MetadataFault::Delay(0s, 1s));
  admin_.Send(FetchFrom("t"), 12);
  Advance(10ms);
  Write(producer, 0);
  Advance(2s);
  EXPECT_EQ(consumer_.Poll(), Only(0));
}

TEST_F(GatewayFetchSessions, ARequestThatLosesItsSessionStopsWaiting) {
  const auto first = Wait();
  consumer_.client = gateway_.Connect("ann");
  consumer_.Poll();
  EXPECT_TRUE(first.answered());
  const auto second = Wait();
  gateway_.Connect("ann").Call(wire::FetchRequest{.session_id = consumer_.session}, 12);
  EXPECT_TRUE(second.answered());
  consumer_.Receive(second);
  consumer_.Poll();
  EXPECT_EQ(consumer_.error, kFetchSessionIdNotFound);
}

TEST_F(GatewayFetchSessions, ForgottenPartitionsAndAbandonedSessionsCauseNoLookups) {
  consumer_.wanted.erase({"t", 3});
  consumer_.Poll();
  // Collecting the metrics would itself cause lookups.
  const LogWatch& watch = DeploymentOf(gateway_.process().catalog()).reader().watch();
  const std::int64_t lookups = watch.topic_lookups();
  Write(admin_, 3);
  Advance(2min);
  Write(admin_, 4);
  Advance(1s);
  EXPECT_EQ(watch.topic_lookups(), lookups);
  EXPECT_EQ(consumer_.Poll(), Only(4));
}

/// Changes a cluster at random, between polls and during them. --gtest_random_seed=N gives other changes.
class GatewayRandomSessions : public GatewayTest {
 protected:
  static constexpr std::array<const char*, 3> kTopics = {"a", "b", "compacted"};
  static constexpr std::int32_t kPartitions = 4;

  void SetUp() override {
    for (const char* topic : kTopics) {
      Create(topic, kPartitions);
      gateway_.Connect().Allow("ann", topic);
      consumer_.Assign(topic, kPartitions);
    }
    Advance(2s);
  }

  std::int32_t Below(std::uint64_t bound) {
    return static_cast<std::int32_t>(world().scheduler.runtime().random.Below(bound));
  }
  TopicPartition AnyPartition() { return {kTopics.at(Below(kTopics.size())), Below(kPartitions)}; }
  /// A new connection, because a gateway closes those that keep producing to the wrong leader.
  Client AnyAdmin() { return gateways_.at(Below(gateways_.size()))->Connect(); }
  void Create(const std::string& topic, std::int32_t partitions) {
    (void)AnyAdmin().TryCreateTopic(topic, partitions,
                                    {{"cleanup.policy", topic == "compacted" ? "compact" : "delete"}});
  }

  /// Only the coordinator accepts each call, and only the leader the batch.
  void ChangeTransaction() {
    if (std::exchange(open_, false) && Below(3) > 0) {
      for (TestGateway* one : gateways_)
        one->Connect().Call(wire::EndTxnRequest{"p", producer_.id, producer_.epoch, true}, 3);
      return;
    }
    for (TestGateway* one : gateways_) {
      const auto response =
          one->Connect().Call(wire::InitProducerIdRequest{"p", kForeverMs}, 4);  // aborts the last one
      if (response.error_code == kNone) producer_ = {response.producer_id, response.producer_epoch, 0};
    }
    const TopicPartition to = AnyPartition();
    const Buffer batch = Transactional(Batch({"x"}, producer_, "key"));
    for (TestGateway* one : gateways_) open_ = open_ || ProduceAt(one->Connect(), to, batch, "p") == kNone;
  }

  void ChangeCluster() {
    const TopicPartition one = AnyPartition();
    const std::int32_t choice = Below(100);
    if (choice < 50) {
      (void)ProduceAt(AnyAdmin(), one, Batch({std::string(Below(200), 'x')}, {}, std::to_string(Below(3))));
    } else if (choice < 72) {
      ChangeTransaction();
    } else if (choice < 84) {
      (void)DeleteRecordsBefore(AnyAdmin(), one, Below(2) == 0 ? -1 : Below(5));
    } else if (choice < 87) {
      RevokeTopics(AnyAdmin(), one.first);
    } else if (choice < 91) {
      (void)AnyAdmin().DeleteTopic(one.first);
      if (Below(2) == 0) Create(one.first, kPartitions - Below(2));
    } else if (choice < 94) {
      if (std::exchange(zone_served_, !zone_served_)) return in_zone_.Stop();
      in_zone_.Start();
    } else {
      Advance(std::chrono::seconds(Below(70)));
    }
  }

  void ChangeConsumer() {
    const TopicPartition one = AnyPartition();
    const std::int32_t choice = Below(30);
    if (choice < 3) {
      consumer_.wanted[one] = {
          .partition = one.second, .fetch_offset = Below(4), .partition_max_bytes = kMiB - Below(2)};
    } else if (choice < 5 && consumer_.wanted.size() > 1) {
      consumer_.wanted.erase(one);
    } else if (choice == 5) {
      consumer_.options.isolation_level = static_cast<std::int8_t>(1 - consumer_.options.isolation_level);
    } else if (choice == 6) {
      consumer_.options.rack_id = "b";
    } else if (choice == 7) {
      consumer_.client = gateway_.Connect("ann");
    }
  }

  /// Consumes the records and removes the causes of errors, so that the next poll can wait.
  void Recover() {
    for (const auto& [key, known] : consumer_.known) {
      wire::FetchRequest::FetchPartition& wanted = consumer_.wanted.at(key);
      if (known.replica >= 0) consumer_.options.rack_id = "";
      if (!known.records.empty())
        wanted.fetch_offset = consumer_.options.isolation_level == 0 ? known.end : known.stable;
      if (known.error == kNone) {
        if (wanted.current_leader_epoch < 0) wanted.current_leader_epoch = 0;
      } else if (known.error == kTopicAuthorizationFailed) {
        AnyAdmin().Allow("ann", key.first);
      } else if (known.error == kFencedLeaderEpoch) {
        wanted.current_leader_epoch = AnyAdmin().DescribeTopic(key.first).partitions.at(0).leader_epoch;
      } else if (known.error == kOffsetOutOfRange) {
        const wire::ListOffsetsRequest earliest{
            .topics = {{key.first, {{.partition_index = key.second, .timestamp = -2}}}}};
        wanted.fetch_offset =
            std::max<std::int64_t>(gateway_.Connect().Call(earliest, 7).topics.at(0).partitions.at(0).offset, 0);
      } else {
        Create(key.first, kPartitions);
        AnyAdmin().GrowTopic(key.first, kPartitions);
      }
    }
  }

  TestGateway& gateway_ = Start(WithAcls({{"broker.rack", "a"}}));
  std::array<TestGateway*, 2> gateways_{&gateway_, &Start(WithAcls({{"broker.rack", "a"}}))};
  TestGateway& in_zone_ = Add(WithAcls({{"broker.rack", "b"}}));
  bool zone_served_ = false;
  kafka::BatchProducer producer_;
  bool open_ = false;
  SessionConsumer consumer_{gateway_.Connect("ann")};
};

TEST_F(GatewayRandomSessions, IncrementalResponsesLeadToTheStateOfAFullFetch) {
  std::map<std::string, int> seen;
  for (int step = 0; step < 600; ++step) {
    SCOPED_TRACE("step " + std::to_string(step));
    ChangeConsumer();
    std::optional<Pending<wire::FetchResponse>> waiting;
    if (Below(2) == 0) waiting = consumer_.Send(5000);
    if (waiting) Advance(std::chrono::milliseconds(Below(3)));
    const bool waited = waiting && !waiting->answered();
    for (int i = Below(2); i < 2; ++i) ChangeCluster();
    Advance(2s);  // for the gateways to learn of each other's changes
    const bool stalled = waiting && !waiting->answered();
    if (waiting) consumer_.Receive(*waiting);
    consumer_.Poll();
    seen["incremental"] += consumer_.epoch > 0 && consumer_.error == kNone ? 1 : 0;
    if (consumer_.error != kNone) consumer_.Poll();
    // A change of gateways refuses one Fetch of a connection, but never its first, such as the full one below.
    const auto refused = [](const auto& one) { return one.second.error == kFencedLeaderEpoch; };
    for (int i = 0; i < 2 && std::ranges::any_of(consumer_.known, refused); ++i) {
      ++seen[std::string(ErrorName(kFencedLeaderEpoch))];
      consumer_.Poll();
    }

    SessionConsumer full{gateway_.Connect("ann"), consumer_.options, consumer_.wanted};
    full.Poll(0);
    full.client.Call(wire::FetchRequest{.session_id = full.session}, 12);
    ASSERT_EQ(consumer_.known, full.known);
    for (const auto& [key, known] : full.known) {
      ++seen[std::string(ErrorName(known.error))];
      seen["woken"] += waited && !known.records.empty() ? 1 : 0;
      seen["open transaction"] += known.stable < known.end ? 1 : 0;
      seen["trimmed"] += known.start > 0 ? 1 : 0;
      ASSERT_FALSE(stalled && !known.records.empty()) << key.first << " " << key.second;
    }
    if (Below(5) > 0) Recover();
  }
  EXPECT_GT(seen["incremental"], 400);
  for (const char* state : {"woken", "open transaction", "trimmed"}) EXPECT_GT(seen[state], 0) << state;
  for (const ErrorCode error : {kTopicAuthorizationFailed, kUnknownTopicOrPartition, kFencedLeaderEpoch}) {
    EXPECT_GT(seen[std::string(ErrorName(error))], 0) << ErrorName(error);
  }
}

}  // namespace
}  // namespace lakestream::server::fixture
