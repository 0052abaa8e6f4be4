// Ties tests/failover/transient_answers.txt, which the deep tier tries on every client, to the gateway.

#include <fstream>
#include <set>
#include <sstream>

#include "server/testing/gateway_fixture.h"
#include "server/testing/members.h"

namespace lakestream::server::fixture {
namespace {

/// Each is "API ERROR".
std::set<std::string> ListedAnswers() {
  std::ifstream file(LAKESTREAM_SOURCE_DIR "/tests/failover/transient_answers.txt");
  std::set<std::string> answers;
  for (std::string line, api, error; std::getline(file, line);) {
    if (std::istringstream(line) >> api >> error && !api.starts_with('#')) answers.insert(api.append(" ") + error);
  }
  return answers;
}

/// A member of a group of each protocol, and a producer with an open transaction. Each API is called once.
class ApiCaller {
 public:
  ApiCaller(const Client& client, const std::string& name)
      : client_(client), name_(name), classic_{client, name}, consumer_{client, "m", name + "-consumer"} {
    Require(classic_.Join());
    Require(classic_.Sync());
    Require(consumer_.Heartbeat().error_code);
    const auto producer = client_.Call(wire::InitProducerIdRequest{name, kForeverMs}, 4);
    Require(producer.error_code);
    id_ = producer.producer_id;
    epoch_ = producer.producer_epoch;
    Require(AddOffsets());
  }

  using Calls = std::map<std::string, std::function<ErrorCode()>>;
  Calls calls() {
    return {
        {"Metadata", [this] { return client_.DescribeTopic(name_, true).error_code; }},
        {"Produce", [this] { return client_.TryProduce("t", Batch({"a"}, {7, 0, 0})); }},
        {"Fetch", [this] { return client_.Call(FetchFrom("t"), 12).responses.at(0).partitions.at(0).error_code; }},
        {"ListOffsets", [this] { return ListOffsets(); }},
        {"OffsetForLeaderEpoch", [this] { return EndOfEpoch(); }},
        {"FindCoordinator", [this] { return client_.Call(wire::FindCoordinatorRequest{name_}, 3).error_code; }},
        {"JoinGroup", [this] { return ClassicMember{client_, name_ + "-new"}.Join(); }},
        {"SyncGroup", [this] { return classic_.Sync(); }},
        {"Heartbeat", [this] { return classic_.Heartbeat(); }},
        {"ConsumerGroupHeartbeat", [this] { return consumer_.Heartbeat().error_code; }},
        {"OffsetCommit", [this] { return classic_.Commit({{0, 1}}); }},
        {"OffsetFetch", [this] { return OffsetFetch(); }},
        {"InitProducerId", [this] { return client_.Call(wire::InitProducerIdRequest{name_, 1000}, 4).error_code; }},
        {"AddPartitionsToTxn", [this] { return AddPartitions(); }},
        {"AddOffsetsToTxn", [this] { return AddOffsets(); }},
        {"TxnOffsetCommit", [this] { return CommitInTransaction(); }},
        {"EndTxn", [this] { return client_.Call(wire::EndTxnRequest{name_, id_, epoch_, true}, 3).error_code; }},
    };
  }

 private:
  ErrorCode ListOffsets() {
    const wire::ListOffsetsRequest request{.replica_id = -1, .topics = {{"t", {{0, -1, -1}}}}};
    return client_.Call(request, 7).topics.at(0).partitions.at(0).error_code;
  }
  ErrorCode EndOfEpoch() {
    wire::OffsetForLeaderEpochRequest request;
    request.topics.push_back({"t", {{0, -1, 0}}});
    return client_.Call(request, 4).topics.at(0).partitions.at(0).error_code;
  }
  ErrorCode OffsetFetch() {
    wire::OffsetFetchRequest request{.group_id = name_ + "-unknown"};
    request.topics.emplace().push_back({"t", {0}});
    return client_.Call(request, 7).error_code;
  }
  ErrorCode AddPartitions() {
    const auto response = client_.Call(wire::AddPartitionsToTxnRequest{name_, id_, epoch_, {{"t", {0}}}}, 3);
    return response.results_by_topic_v3_and_below.at(0).results_by_partition.at(0).partition_error_code;
  }
  ErrorCode AddOffsets() { return client_.Call(wire::AddOffsetsToTxnRequest{name_, id_, epoch_, name_}, 3).error_code; }
  ErrorCode CommitInTransaction() {
    wire::TxnOffsetCommitRequest request{name_, name_, id_, epoch_};
    auto& topic = request.topics.emplace_back();
    topic.name = "t";
    topic.partitions.emplace_back().committed_offset = 1;
    return client_.Call(request, 2).topics.at(0).partitions.at(0).error_code;
  }

  Client client_;
  const std::string name_;
  ClassicMember classic_;
  ConsumerMember consumer_;
  std::int64_t id_ = -1;
  std::int16_t epoch_ = -1;
};

enum class TransientCause : std::uint8_t {
  kFailedStore,
  kFullPool,
  kLostResponses,
  kSlowStore,
  kFailedBucket,
  kJoin,
  kShutdown,
};

class TransientAnswers : public GatewayTest, public testing::WithParamInterface<TransientCause> {
 protected:
  void Begin() {
    using enum TransientCause;
    const std::map<TransientCause, MetadataFault> faults = {{kFailedStore, MetadataFault::FailUnavailable()},
                                                            {kFullPool, MetadataFault::Throttle()},
                                                            {kLostResponses, MetadataFault::LoseAnswer()},
                                                            {kSlowStore, MetadataFault::Delay(2min)},
                                                            {kShutdown, MetadataFault::Delay(2s)}};
    if (GetParam() == kShutdown) gateway_.process().Terminate();
    if (GetParam() == kJoin) {
      other_.Start();
      Advance(5s);
    } else if (GetParam() == kFailedBucket) {
      for (const ObjectOp op : kObjectOps) gateway_.object_faults().Always(op, "", Fault::FailUnavailable());
    } else {
      for (const MetadataOp op : kMetadataOps) {
        if (op != MetadataOp::kAwaitChange) gateway_.metadata_faults().Always(op, "", faults.at(GetParam()));
      }
    }
  }

  ErrorCode AnswerOf(const std::function<ErrorCode()>& call) {
    try {
      return call();
    } catch (const std::runtime_error&) {
      // A gateway that has finished draining closes its connections.
      if (gateway_.process().serving()) throw;
      return kNone;
    }
  }

  void End() {
    if (GetParam() == TransientCause::kJoin) other_.Stop();
    gateway_.metadata_faults().Heal();
    gateway_.object_faults().Heal();
    Advance(3min);
    if (GetParam() == TransientCause::kShutdown) gateway_.Start();
  }

  TestGateway& gateway_ = Start({{"group.initial.rebalance.delay.ms", "0"}});
  TestGateway& other_ = Add();
};

TEST_P(TransientAnswers, AreAllListed) {
  const std::set<std::string> listed = ListedAnswers();
  std::set<std::string> apis;
  for (const std::string& answer : listed) apis.insert(answer.substr(0, answer.find(' ')));
  gateway_.Connect().CreateTopic("t");
  int refusals = 0;
  for (const std::string& api : apis) {
    ApiCaller caller(gateway_.Connect(), api);
    ASSERT_EQ(caller.calls().size(), apis.size());
    Begin();
    const ErrorCode error = AnswerOf(caller.calls().at(api));
    End();
    if (error == kNone) continue;
    ++refusals;
    const std::string answer = api + " " + std::string(ErrorName(error));
    EXPECT_TRUE(listed.contains(answer)) << answer;
  }
  EXPECT_GT(refusals, 0);
}

using TransientReplacements = GatewayTest;

TEST_F(TransientReplacements, OlderJavaIsNotSentToLookForItsCoordinatorByACommit) {
  TestGateway& gateway = Start();
  gateway.Connect().CreateTopic("t");
  const auto commit = [&](const std::string& software, std::int16_t version) {
    Client client = gateway.Connect();
    client.Call(wire::ApiVersionsRequest{software, "1.0"}, 3);
    Require(client.Commit("g", "t", {{0, 1}}));
    for (const MetadataOp op : kMetadataOps) {
      if (op != MetadataOp::kAwaitChange) gateway.metadata_faults().Always(op, "", MetadataFault::FailUnavailable());
    }
    const ErrorCode error = ErrorOf(client.Call(CommitOf("g", "t", {{0, 2}}), version));
    gateway.metadata_faults().Heal();
    Advance(1min);
    return error;
  };
  EXPECT_EQ(commit("apache-kafka-java", 8), kCoordinatorLoadInProgress);
  EXPECT_EQ(commit("apache-kafka-java", 9), kCoordinatorNotAvailable);
  EXPECT_EQ(commit("librdkafka", 8), kCoordinatorNotAvailable);
}

INSTANTIATE_TEST_SUITE_P(Gateway, TransientAnswers,
                         testing::Values(TransientCause::kFailedStore, TransientCause::kFullPool,
                                         TransientCause::kLostResponses, TransientCause::kSlowStore,
                                         TransientCause::kFailedBucket, TransientCause::kJoin,
                                         TransientCause::kShutdown));

}  // namespace
}  // namespace lakestream::server::fixture
