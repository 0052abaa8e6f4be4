#include <gtest/gtest.h>

#include <array>
#include <map>
#include <optional>
#include <set>

#include "meta/memory/memory_metadata_store.h"
#include "runtime/sim/sim_runtime.h"
#include "runtime/when_all.h"
#include "schema/store/record_scanner.h"
#include "schema/store/registry_records.h"
#include "server/http/http_router.h"
#include "server/registry/client_turns.h"
#include "server/registry/registry_service.h"

// tests/gateway/registry_test.py covers the API itself.

namespace lakestream::server {
namespace {

// Every later release must read these.
constexpr std::string_view kStoredHead =
    R"({"version":1,"revision":1,"next_id":2,"buckets":{"29":"000000000001-00000000000000b1"},)"
    R"("recent":["000000000001-00000000000000b1"]})";
constexpr std::string_view kStoredBucket =
    R"({"subjects":[{"name":"orders-value","versions":[{"version":1,"id":1,"revision":1,)"
    R"("part":"000000000001-00000000000000a7","digest":"I1aD+X04WepTwAq8eV9fzZqR1wlrw1werTKxUAFUaXg=",)"
    R"("bytes":23,"owner":"N9712CUybk/waui8"}]}]})";
constexpr std::string_view kStoredText = R"({"schema":"\"string\""})";

/// Some writes of the head get no response. Such a write was applied, is applied later, or never is.
class DoubtfulStore final : public ForwardingMetadataStore {
 public:
  DoubtfulStore(MetadataStore& inner, Random& random) : ForwardingMetadataStore(inner), random_(random) {}

  Task<Result<WriteAnswer>> CompareAndSet(OpContext op, Partition partition, std::string key, Buffer value,
                                          std::int64_t version, WriteGuard guard) override {
    if (!late_.empty() && random_.Below(2) == 0) {
      const std::pair<Buffer, std::int64_t> write = late_.back();
      late_.pop_back();
      (void)co_await inner().CompareAndSet(op, partition, key, write.first, write.second, guard);
    }
    const std::uint64_t fate = random_.Below(6);
    if (fate > 2) co_return co_await inner().CompareAndSet(op, partition, key, value, version, guard);
    if (fate == 0) (void)co_await inner().CompareAndSet(op, partition, key, value, version, guard);
    if (fate == 1) late_.emplace_back(value, version);
    co_return Indeterminate("no response");
  }

 private:
  Random& random_;
  std::vector<std::pair<Buffer, std::int64_t>> late_;
};

/// The registry of one gateway.
struct RegistryNode {
  RegistryNode(Runtime& runtime, MetadataStore& store)
      : service(runtime, store, "", [this](std::string_view topic) { return topics.contains(topic); }) {
    service.RegisterHttp(router);
  }

  Task<HttpResponse> Call(std::string method, std::string target, std::string body = "") {
    ClientSession session;
    session.principal = user;
    RequestContext context(session, authorizer, OpContext(), nullptr);
    HttpRequest request;
    request.method = method;
    request.body = body;
    request.SetTarget(target);
    co_return co_await router.Handle(context, std::move(request));
  }

  std::set<std::string_view> topics;
  RegistryService service;
  HttpRouter router;
  std::string user = "User:ANONYMOUS";
  const Authorizer* authorizer = nullptr;
};

std::string FixedSchema(int size) {
  return R"({"schema":"{\"type\":\"fixed\",\"name\":\"F\",\"size\":)" + std::to_string(size) + "}\"}";
}

std::string WithoutGuid(const std::string& response) {
  return DumpJson(JsonValue::Object().Add("schema", *ParseJson(response, "response").value().Find("schema")));
}

class RegistryTest : public testing::Test {
 protected:
  void Put(const std::string& key, std::string_view value) {
    ASSERT_TRUE(sim_.Run(meta_.Put({}, Partition::OfKey(key), key, Buffer::CopyOf(value), {})).ok());
  }
  std::size_t CountParts() {
    const KeyRange range{std::nullopt, schema::PartKey("0"), schema::PartKey(":")};
    std::size_t count = 0;
    for (std::optional<std::string> cursor = ""; cursor;) {
      const KeyPage page = sim_.Run(meta_.List({}, range, *cursor, 1000)).value();
      count += page.keys.size();
      cursor = page.next;
    }
    return count;
  }
  std::string Call(const std::string& method, const std::string& target, const std::string& body = "") {
    return sim_.Run(node_.Call(method, target, body))->body;
  }
  /// The ID in the response, or else the response.
  std::string IdOf(const std::string& target, const std::string& body) {
    const JsonValue response = ParseJson(Call("POST", target, body), "response").value();
    return DumpJson(response.Find("id") == nullptr ? response : *response.Find("id"));
  }

  SimScheduler sim_{1};
  MemoryMetadataStore meta_{sim_.runtime(), MemoryMetadataOptions()};
  RegistryNode node_{sim_.runtime(), meta_};
};

TEST_F(RegistryTest, ReadsTheStoredRecords) {
  Put(std::string(schema::kRegistryHeadKey), kStoredHead);
  Put(schema::PartKey("000000000001-00000000000000b1"), kStoredBucket);
  Put(schema::PartKey("000000000001-00000000000000a7"), kStoredText);
  EXPECT_EQ(Call("POST", "/subjects/orders-value", R"({"schema":"{\"type\": \"string\"}"})"),
            R"({"subject":"orders-value","version":1,"id":1,"guid":"235683f9-7d38-59ea-53c0-0abc00000001",)"
            R"("schema":"\"string\""})");
  EXPECT_EQ(IdOf("/subjects/other/versions", FixedSchema(1)), "2");
}

TEST(RegistryRecords, TheScannerDecodesWhatTheEncoderWrites) {
  schema::SubjectMap subjects = schema::DecodeBucket(std::string(kStoredBucket) + " ", "bucket").value();
  schema::Subject& odd = subjects["a\"\\\xc3\xa9"];
  odd = subjects["orders-value"];
  odd.name = "a\"\\\xc3\xa9";
  odd.compatibility = odd.mode = odd.owner = "x";
  odd.normalize = false;
  schema::SubjectVersion second = odd.versions[0];
  second.version = 7;
  second.family = "f";
  second.deleted = true;
  second.references = {1, 20};
  odd.versions.push_back(second);
  subjects[""].normalize = true;
  const std::string encoded = schema::EncodeBucket(subjects);
  const std::optional<schema::SubjectMap> scanned = schema::ScanBucket(encoded);
  ASSERT_TRUE(scanned.has_value());
  EXPECT_EQ(schema::EncodeBucket(*scanned), encoded);
  // White space keeps a text from the scanner.
  for (std::size_t at = 0; at < encoded.size(); ++at) {
    for (const char c : std::string_view("01-\"\\,]}\n\xff")) {
      std::string damaged = encoded;
      damaged[at] = c;
      const std::optional<schema::SubjectMap> taken = schema::ScanBucket(damaged);
      if (!taken) continue;
      const Result<schema::SubjectMap> parsed = schema::DecodeBucket(damaged + " ", "bucket");
      EXPECT_TRUE(parsed.ok() && schema::EncodeBucket(*parsed) == schema::EncodeBucket(*taken)) << damaged;
    }
    EXPECT_FALSE(schema::ScanBucket(encoded.substr(0, at)).has_value());
  }
}

TEST(RegistryRecords, TheScannerDecodesTextsAsTheParserDoes) {
  schema::SchemaText text{schema::Language::kProtobuf, "a \"schema\":\"\\\n\r\t\xc3\xa9\"}", {{"n", "s", 1}}};
  const auto encode = [](const schema::SchemaText& one) { return DumpJson(schema::SchemaTextToJson(one)); };
  const std::string encoded = encode(text);
  EXPECT_EQ(encode(schema::ScanSchemaText(encoded).value()), encoded);
  for (std::size_t at = 0; at < encoded.size(); ++at) {
    for (const char c : std::string_view("nu\"\\,{}\n\xff")) {
      std::string damaged = encoded;
      damaged[at] = c;
      const std::optional<schema::SchemaText> taken = schema::ScanSchemaText(damaged);
      if (!taken) continue;
      Result<JsonFields> fields = JsonFields::Parse(damaged, "part");
      ASSERT_TRUE(fields.ok()) << damaged;
      EXPECT_EQ(encode(schema::TakeSchemaText(*fields).value()), encode(*taken));
    }
  }
  text.metadata = ParseJson(R"({"properties":{"schema":"x"}})", "metadata").value();
  EXPECT_FALSE(schema::ScanSchemaText(encode(text)).has_value());
}

TEST_F(RegistryTest, LeavesNoGarbage) {
  Put(schema::PartKey(schema::PartName(1, 7)), "left by a killed gateway");
  Put(schema::PartKey(schema::PartName(1000, 7)), "of a change that is in flight");
  EXPECT_EQ(IdOf("/subjects/a/versions", FixedSchema(1)), "1");
  EXPECT_EQ(IdOf("/subjects/b/versions", FixedSchema(1)), "1");
  for (int round = 0; round < 90; ++round) {
    Call("DELETE", "/subjects/a");
    Call("DELETE", "/subjects/a?permanent=true");
    EXPECT_EQ(IdOf("/subjects/a/versions", FixedSchema(2)), std::to_string(round + 2));
  }
  EXPECT_EQ(CountParts(), 5U);  // two buckets, two texts, and the change in flight
  RegistryNode fresh(sim_.runtime(), meta_);
  EXPECT_EQ(WithoutGuid(sim_.Run(fresh.Call("GET", "/schemas/ids/1"))->body), FixedSchema(1));
}

class TopicsOnly final : public Authorizer {
  bool Allowed(const ClientSession&, AclOperation, ResourceType type, std::string_view) const override {
    return type == ResourceType::kTopic;
  }
  bool AllowedOnAny(const ClientSession&, AclOperation, ResourceType) const override { return false; }
};

TEST_F(RegistryTest, OneUserCannotFillIt) {
  const TopicsOnly topics_only;
  node_.authorizer = &topics_only;
  Call("POST", "/subjects/base-value/versions", FixedSchema(1));
  std::string references = R"({"name":"F","subject":"base-value","version":1})";
  for (int i = 1; i < 99; ++i) references += R"(,{"name":"F","subject":"base-value","version":1})";
  const std::string body = R"({"schema":"\"F\"","references":[)" + references + "]}";
  for (int i = 0; i < 49; ++i) EXPECT_EQ(IdOf("/subjects/t" + std::to_string(i) + "-key/versions", body), "2");
  EXPECT_TRUE(
      Call("POST", "/subjects/last-key/versions", body).starts_with(R"({"error_code":42205,"message":"a user may)"));
  node_.user = "User:other";
  EXPECT_EQ(IdOf("/subjects/last-key/versions", body), "2");
}

/// May describe the cluster and the topic "salaries-eu", and read and write "own".
class Auditor final : public Authorizer {
  bool Allowed(const ClientSession&, AclOperation operation, ResourceType type, std::string_view name) const override {
    return name == "own" ||
           (operation == AclOperation::kDescribe && (type == ResourceType::kCluster || name == "salaries-eu"));
  }
  bool AllowedOnAny(const ClientSession&, AclOperation, ResourceType) const override { return false; }
};

TEST_F(RegistryTest, ASubjectOfAHiddenTopicSeemsNotToExist) {
  const Auditor auditor;
  const auto view = [&] {
    node_.authorizer = &auditor;
    std::string all;
    for (const char* path :
         {"/subjects", "/schemas", "/schemas/ids/3", "/config/salaries-raise", "/mode/salaries-raise",
          "/config/salaries-raise?defaultToGlobal=true", "/subjects/salaries-raise/versions",
          "/subjects/salaries-raise/versions/1", "/subjects/salaries-raise/versions/2/schema"}) {
      all += Call("GET", path) + "\n";
    }
    for (const char* path : {"/subjects/salaries-raise", "/subjects/salaries-raise/versions",
                             "/compatibility/subjects/salaries-raise/versions/latest"}) {
      for (const int size : {3, 4}) all += Call("POST", path, FixedSchema(size)) + "\n";
    }
    node_.authorizer = nullptr;
    return all;
  };
  Call("POST", "/subjects/common-types/versions", FixedSchema(1));
  Call("POST", "/subjects/salaries-eu-raise/versions", FixedSchema(2));
  const std::string without = view();
  EXPECT_TRUE(without.starts_with(R"(["common-types","salaries-eu-raise"])"));
  Call("POST", "/subjects/salaries-raise/versions", FixedSchema(3));
  Call("PUT", "/config/salaries-raise", R"({"compatibility":"FULL","normalize":true})");
  Call("PUT", "/mode/salaries-raise", R"({"mode":"READONLY"})");
  EXPECT_NE(view(), without);
  node_.topics = {"salaries", "salaries-eu"};
  EXPECT_EQ(view(), without);

  Call("POST", "/subjects/own-value/versions",
       R"({"schema":"\"F\"","references":[{"name":"F","subject":"salaries-raise","version":1}]})");
  node_.authorizer = &auditor;
  EXPECT_EQ(WithoutGuid(Call("GET", "/subjects/salaries-raise/versions/1")), FixedSchema(3));
  EXPECT_EQ(IdOf("/subjects/salaries-raise", FixedSchema(3)), "3");
}

/// May do anything with the topics that `covers`, and `on_cluster` with the cluster.
struct NameGrants final : public Authorizer {
  bool Allowed(const ClientSession&, AclOperation operation, ResourceType type, std::string_view name) const override {
    return type == ResourceType::kTopic ? covers(name) : operation == on_cluster;
  }
  bool AllowedOnAny(const ClientSession&, AclOperation, ResourceType) const override { return false; }

  bool (*covers)(std::string_view) = nullptr;
  std::optional<AclOperation> on_cluster;
};

/// The responses to all kinds of request for the subject "salaries-raise", each as a line that starts with its status.
std::string ResponsesAbout(const NameGrants& grants, std::set<std::string_view> topics, bool registered) {
  SimScheduler sim(1);
  MemoryMetadataStore meta(sim.runtime(), MemoryMetadataOptions());
  RegistryNode node(sim.runtime(), meta);
  node.topics = std::move(topics);
  const std::string subject = "/subjects/salaries-raise";
  const std::string level = R"({"compatibility":"NONE"})";
  if (registered) {
    EXPECT_EQ(sim.Run(node.Call("POST", subject + "/versions", FixedSchema(1)))->status, 200);
    EXPECT_EQ(sim.Run(node.Call("PUT", "/config/salaries-raise", level))->status, 200);
  }
  node.authorizer = &grants;
  const std::vector<std::array<std::string, 3>> requests = {
      {"POST", subject + "/versions", FixedSchema(2)},
      {"POST", subject, FixedSchema(1)},
      {"POST", "/compatibility" + subject + "/versions", FixedSchema(3)},
      {"GET", "/subjects", ""},
      {"GET", "/schemas/ids/1", ""},
      {"GET", subject + "/versions", ""},
      {"GET", subject + "/versions/1", ""},
      {"GET", "/config/salaries-raise", ""},
      {"PUT", "/config/salaries-raise", level},
      {"PUT", "/mode/salaries-raise", R"({"mode":"READWRITE"})"},
      {"DELETE", subject, ""}};
  std::string lines;
  for (const auto& [method, target, body] : requests) {
    const HttpResponse response = sim.Run(node.Call(method, target, body)).value();
    lines += std::to_string(response.status) + " " + response.body + "\n";
  }
  return lines;
}

TEST(RegistryAccess, NoResponseDependsOnWhetherAHiddenTopicExists) {
  struct Case {
    bool (*covers)(std::string_view);
    std::optional<AclOperation> on_cluster;
    bool has_subject;
  };
  const Case cases[] = {{[](std::string_view name) { return name == "salaries-raise"; }, std::nullopt, true},
                        {[](std::string_view name) { return name == "salaries-raise"; }, AclOperation::kDescribe, true},
                        {[](std::string_view name) { return name.starts_with("salaries-r"); }, std::nullopt, true},
                        {[](std::string_view name) { return name.starts_with("salaries"); }, std::nullopt, true},
                        {[](std::string_view name) { return name.starts_with("salaries-"); }, std::nullopt, false},
                        {[](std::string_view name) { return name != "salaries"; }, std::nullopt, false},
                        {[](std::string_view) { return false; }, AclOperation::kDescribeConfigs, false}};
  for (const Case& one : cases) {
    SCOPED_TRACE(&one - cases);
    NameGrants grants;
    grants.covers = one.covers;
    grants.on_cluster = one.on_cluster;
    for (const bool registered : {false, true}) {
      const std::string responses = ResponsesAbout(grants, {"salaries"}, registered);
      EXPECT_EQ(responses, ResponsesAbout(grants, {}, registered));
      EXPECT_TRUE(responses.starts_with(one.has_subject ? "200" : "403")) << responses;
      EXPECT_EQ(responses == ResponsesAbout(grants, {"salaries"}, !registered), !one.has_subject);
    }
  }
}

TEST(ClientTurns, OneClientCannotTakeTheLastTurn) {
  SimScheduler sim(1);
  ClientTurns turns(sim.runtime().executor, 3);
  const auto acquire = [&](const char* client) {
    return sim.Run(turns.Acquire(OpContext().WithDeadline(sim.runtime().Now() + std::chrono::seconds(1)), client));
  };
  auto first = acquire("busy");
  const auto second = acquire("busy");
  EXPECT_TRUE(first.ok() && second.ok());
  EXPECT_EQ(acquire("busy").status().code(), StatusCode::kDeadlineExceeded);
  EXPECT_TRUE(acquire("other").ok());
  first->reset();
  EXPECT_TRUE(acquire("busy").ok());
}

TEST(RegistryConsistency, GatewaysAgreeAfterUnknownOutcomes) {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    SimScheduler sim(seed);
    MemoryMetadataStore meta(sim.runtime(), MemoryMetadataOptions());
    DoubtfulStore doubtful(meta, sim.runtime().random);
    RegistryNode first(sim.runtime(), doubtful);
    RegistryNode second(sim.runtime(), doubtful);
    ASSERT_EQ(sim.Run(first.Call("PUT", "/config", R"({"compatibility":"NONE"})"))->status, 200);
    const auto race = [&](const std::string& method, bool delete_versions) {
      std::vector<Task<HttpResponse>> calls;
      for (int i = 0; i < 12; ++i) {
        const std::string target = "/subjects/s/versions" + (delete_versions ? "/" + std::to_string(i + 1) : "");
        calls.push_back((i % 2 == 0 ? first : second).Call(method, target, FixedSchema(i)));
      }
      return sim.Run(WhenAll(sim.runtime(), std::move(calls))).value();
    };
    const std::vector<HttpResponse> registered = race("POST", false);
    std::set<std::int64_t> ids;
    for (int i = 0; i < 12; ++i) {
      ASSERT_EQ(registered[i].status, 200) << registered[i].body;
      const std::int64_t id = ParseJson(registered[i].body, "response")->Find("id")->integer;
      ids.insert(id);
      RegistryNode fresh(sim.runtime(), meta);
      EXPECT_EQ(WithoutGuid(sim.Run(fresh.Call("GET", "/schemas/ids/" + std::to_string(id)))->body), FixedSchema(i));
    }
    EXPECT_EQ(ids.size(), 12U);
    EXPECT_EQ(sim.Run(second.Call("GET", "/subjects/s/versions"))->body, "[1,2,3,4,5,6,7,8,9,10,11,12]");
    // A delete that took its own write for another's would find its version deleted already.
    for (const HttpResponse& response : race("DELETE", true)) EXPECT_EQ(response.status, 200) << response.body;
    EXPECT_EQ(sim.Run(first.Call("GET", "/subjects"))->body, "[]");
  }
}

}  // namespace
}  // namespace lakestream::server
