#include "meta/staged_record.h"
#include "meta/testing/metadata_store_conformance.h"

namespace lakestream::conformance_staging_test {
namespace {

const Partition kLog7 = Partition::OfLog(LogId(7));
const std::string kPrefix = "00000000000000000007";

std::string StagedKey(std::string_view name) { return std::string(kStagedKeyPrefix).append(name); }

std::vector<SequencedPutRequest> Staging(std::string_view name, std::string_view value,
                                         std::vector<SequencedPutRequest> requests) {
  const auto record = std::make_shared<StagedRecord>(StagedRecord{StagedKey(name), Buffer::CopyOf(value)});
  for (SequencedPutRequest& request : requests) request.staged = record;
  return requests;
}

TEST_P(MetadataStoreConformance, AStagedRecordIsCreatedOnceWithItsPuts) {
  LS_CONFORMANCE_NEEDS(staging);
  const std::string object("an\0object", 9);
  const SequencedPutRequest put = Request(kLog7, kPrefix, 1, 1);
  const auto answers = Sequences(Staging("a", object, {put, Request(Partition::OfLog(LogId(8)), "8", 1, 1), put}));
  for (const auto& answer : answers) ASSERT_TRUE(answer.ok()) << answer.status().ToString();
  EXPECT_EQ(answers[2]->key, IndexKey(7, 2, 2));
  const ReadAnswer created = *Run(other().Get(Context(), StagedPartition(), StagedKey("a")));
  ASSERT_TRUE(created);
  EXPECT_EQ(created->value.text(), object);
  EXPECT_FALSE(created->ephemeral);

  ASSERT_TRUE(Sequences(Staging("a", "another", {put})).front().ok());
  EXPECT_EQ(Sequence(kLog7, kPrefix, 1, 1)->key, IndexKey(7, 4, 4));
  Reopen();
  EXPECT_EQ(ValueOf(StagedPartition(), StagedKey("a")), object);
  EXPECT_EQ(Get(StagedPartition(), StagedKey("a"))->version, created->version);
}

TEST_P(MetadataStoreConformance, APutThatFailsStagesNothing) {
  LS_CONFORMANCE_NEEDS(staging);
  const std::shared_ptr<MetadataSession> ended = OpenSession(store());
  ASSERT_TRUE(Run(ended->Close(Context())).ok());
  ASSERT_TRUE(Put(kLog7, "e-0malformed", "v").ok());
  std::vector<SequencedPutRequest> failing = {Request(kLog7, "a", 1, 1), Request(kLog7, "b", 1, 1),
                                              Request(kLog7, "d", 0, 1), Request(kLog7, "e", 1, 1)};
  failing[0].guard.session = ended;
  failing[1].admit = [] { return Fenced("too old"); };
  for (const auto& answer : Sequences(Staging("a", "first", failing))) EXPECT_FALSE(answer.ok());
  EXPECT_EQ(ValueOf(StagedPartition(), StagedKey("a")), "none");

  std::vector<SequencedPutRequest> mixed = failing;
  mixed.push_back(Request(kLog7, kPrefix, 1, 1));
  ASSERT_TRUE(Sequences(Staging("a", "second", mixed)).back().ok());
  for (const auto& answer : Sequences(Staging("a", "third", failing))) EXPECT_FALSE(answer.ok());
  EXPECT_EQ(ValueOf(StagedPartition(), StagedKey("a")), "second");
}

TEST_P(MetadataStoreConformance, ACallStagesSeveralRecordsUnlessAllItsPutsFail) {
  LS_CONFORMANCE_NEEDS(staging);
  const std::shared_ptr<MetadataSession> ended = OpenSession(store());
  ASSERT_TRUE(Run(ended->Close(Context())).ok());
  ASSERT_TRUE(Sequences(Staging("b", "earlier", {Request(kLog7, "b", 1, 1)})).front().ok());
  std::vector<SequencedPutRequest> puts;
  for (const std::string name : {"a", "b", "c", "d"}) {
    puts.push_back(Staging(name, name + name, {Request(Partition::Named(name), name, 1, 1)}).front());
    puts.back().guard.session = ended;
  }
  const auto staged = [this](std::string_view name) { return ValueOf(StagedPartition(), StagedKey(name)); };
  for (const auto& answer : Sequences(puts)) EXPECT_EQ(answer.status().code(), StatusCode::kFenced);
  EXPECT_EQ(staged("a") + " " + staged("b") + " " + staged("c") + " " + staged("d"), "none earlier none none");

  for (std::size_t i = 1; i < puts.size(); ++i) puts[i].guard.session = nullptr;
  const auto answers = Sequences(puts);
  for (std::size_t i = 0; i < puts.size(); ++i) EXPECT_EQ(answers[i].ok(), i > 0);
  Reopen();
  EXPECT_EQ(staged("b") + " " + staged("c") + " " + staged("d"), "earlier cc dd");
}

TEST_P(MetadataStoreConformance, AStagedRecordNeedsItsPrefixAndALegalSize) {
  LS_CONFORMANCE_NEEDS(staging);
  SequencedPutRequest put = Request(kLog7, kPrefix, 1, 1);
  const std::string too_long((std::size_t{4} << 20) + 1, 'v');
  EXPECT_EQ(Sequences(Staging("a", too_long, {put})).front().status().code(), StatusCode::kInvalidArgument);
  put.staged = std::make_shared<StagedRecord>(StagedRecord{"/elsewhere/a", Buffer()});
  EXPECT_EQ(Sequences({put}).front().status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Sequence(kLog7, kPrefix, 1, 1)->key, IndexKey(7, 1, 1));
}

TEST_P(MetadataStoreConformance, StagedRecordsAreReadListedAndDeletedByRange) {
  LS_CONFORMANCE_NEEDS(staging);
  const Partition staged = StagedPartition();
  for (const char* name : {"b2", "a1", "b1", "c1"}) {
    ASSERT_TRUE(Sequences(Staging(name, name, {Request(kLog7, kPrefix, 1, 1)})).front().ok());
  }
  const std::vector<ReadRequest> reads = {
      {staged, StagedKey("b2")}, {kLog7, IndexKey(7, 1, 1)}, {staged, StagedKey("b")}, {staged, StagedKey("a1")}};
  const std::vector<ReadAnswer> found = *Run(store().Read(Context(), reads));
  ASSERT_TRUE(found[0] && found[1] && !found[2] && found[3]);
  EXPECT_EQ(found[0]->value.text(), "b2");
  EXPECT_EQ(found[3]->value.text(), "a1");

  EXPECT_EQ(Keys(staged, StagedKey("b"), StagedKey("c"), 1), std::vector({StagedKey("b1"), StagedKey("b2")}));
  std::string values;
  for (const MetadataRecord& record : Records(staged, StagedKey(""), StagedKey("~"), 3)) values += record.value.text();
  EXPECT_EQ(values, "a1b1b2c1");

  ASSERT_TRUE(Run(store().DeleteRange(Context(), staged, StagedKey("b"), StagedKey("c1"))).ok());
  EXPECT_EQ(Keys(staged, StagedKey(""), StagedKey("~")), std::vector({StagedKey("a1"), StagedKey("c1")}));
  EXPECT_EQ(Keys(kLog7, IndexKey(7, 0, 0), IndexKey(8, 0, 0)).size(), 4U);
}

Task<Status> PutRepeatedly(MetadataStore& store, SequencedPutRequest put, std::string staged_name, int times) {
  for (int i = 0; i < times; ++i) {
    std::vector<SequencedPutRequest> requests(1, put);
    if (!staged_name.empty()) requests = Staging(staged_name + std::to_string(i), "object", std::move(requests));
    const std::vector<Result<SequencedPutAnswer>> answers =
        co_await store.SequencedPut(OpContext(), std::move(requests));
    if (!answers.front().ok()) co_return answers.front().status();
  }
  co_return OkStatus();
}

TEST_P(MetadataStoreConformance, StagedAndOtherPutsShareOneSequence) {
  LS_CONFORMANCE_NEEDS(staging);
  const SequencedPutRequest put = Request(kLog7, kPrefix, 1, 1);
  std::vector<Task<Status>> tasks;
  for (const char* name : {"", "a", "b"}) tasks.push_back(PutRepeatedly(store(), put, name, 20));
  for (const char* name : {"", "c"}) tasks.push_back(PutRepeatedly(other(), put, name, 20));
  for (const Status& status : RunAll(std::move(tasks))) ASSERT_TRUE(status.ok()) << status.ToString();
  EXPECT_EQ(Sequence(kLog7, kPrefix, 1, 1)->key, IndexKey(7, 101, 101));
  EXPECT_EQ(Keys(StagedPartition(), StagedKey(""), StagedKey("~")).size(), 60U);
}

}  // namespace
}  // namespace lakestream::conformance_staging_test
