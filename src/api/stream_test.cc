#include <algorithm>
#include <limits>
#include <map>

#include "api/testing/api_fixture.h"

namespace lakestream::api_test {
namespace {

using StreamApi = ApiTest;

kafka::RecordBatch BatchOf(const Texts& values, Compression compression = Compression::kNone) {
  kafka::RecordBatchBuilder builder(compression);
  for (const std::string& value : values) EXPECT_OK(builder.Add(1000, std::nullopt, value));
  return builder.Finish().value();
}

/// Repeats a call on many logs while a shard lags behind the others, as it can on a busy machine.
template <class Call>
auto FromAllShards(Call call) {
  constexpr int kMaxAttempts = 20;
  const auto lags = [](const auto& result) { return result.status().reason() == StatusReason::kShardUnresponsive; };
  for (int attempts = 1;; ++attempts) {
    auto results = Must(call());
    if (attempts == kMaxAttempts || std::ranges::none_of(results, lags)) return results;
  }
}

TEST_F(StreamApi, OpensAFolderAndRefusesBadOptions) {
  const std::string folder = directory() + "/embedded";
  EXPECT_CODE(StreamCatalog::Open(folder), kNotFound);
  EXPECT_CODE(StreamCatalog::Open("", {.create_if_missing = true}), kInvalidArgument);
  EXPECT_CODE(StreamCatalog::Open(folder, {.create_if_missing = true, .threads = 0}), kInvalidArgument);
  EXPECT_CODE(StreamCatalog::Open(folder, {.create_if_missing = true, .read_only = true}), kInvalidArgument);
  EXPECT_FALSE(std::filesystem::exists(folder));
  EXPECT_OK(StreamCatalog::Open(folder, {.create_if_missing = true, .threads = 1})->CreateStream("s"));
  EXPECT_OK(StreamCatalog::Open(folder)->CreateStream("t"));
  EXPECT_EQ(Must(StreamCatalog::Open(folder)->ListStreams()).size(), 2);
}

TEST_F(StreamApi, CreatesGrowsChangesAndDropsStreams) {
  const StreamCatalog& streams = catalog();
  EXPECT_FALSE(Must(streams.StreamExists("shop/orders")));
  EXPECT_CODE(streams.OpenLog("shop/orders"), kNotFound);
  EXPECT_CODE(streams.CreateStream("a/b/c"), kInvalidArgument);
  EXPECT_CODE(streams.CreateStream("s", 0), kInvalidArgument);
  EXPECT_CODE(streams.CreateStream("s", 1, Binding::kRaw, {{"lakestream.binding", "kafka"}}), kInvalidArgument);
  EXPECT_CODE(streams.ListStreams("a/b"), kInvalidArgument);

  const StreamMetadata created = Must(streams.CreateStream("shop/orders", 2, Binding::kKafka, {{"owner", "a"}}));
  EXPECT_EQ(created.logical_id().ToString(), "shop/orders");
  EXPECT_EQ(created.binding().value(), Binding::kKafka);
  EXPECT_CODE(streams.CreateStream("shop/orders", 2, Binding::kKafka), kAlreadyExists);
  EXPECT_CODE(streams.OpenLog("shop/orders", 2), kNotFound);
  EXPECT_EQ(Must(streams.IncreasePartitions("shop/orders", 3)), 3);
  const StreamMetadata grown = Must(streams.LoadStream("shop/orders"));
  const Log log = Must(streams.OpenLog("shop/orders", grown.logs.at(2)));
  EXPECT_EQ(log.id(), Must(streams.OpenLog("shop/orders", 2)).id());

  PropertyChange change;
  change.set["owner"] = "b";
  change.revision = grown.revision;
  EXPECT_EQ(Must(streams.SetStreamProperties("shop/orders", change)).properties.at("owner"), "b");
  EXPECT_CODE(streams.SetStreamProperties("shop/orders", change), kPreconditionFailed);
  EXPECT_EQ(Must(streams.ListStreams("shop")).at(0).logical_name, "orders");

  EXPECT_OK(log.Append(BatchOf({"x"})));
  EXPECT_CODE(streams.DropNamespace("shop"), kPreconditionFailed);
  EXPECT_EQ(Must(streams.DropStream("shop/orders")).partitions, 3);
  EXPECT_CODE(log.Append(BatchOf({"x"})), kFenced);
  EXPECT_CODE(log.ReadEntries(Offset(0)), kFenced);
  EXPECT_TRUE(Must(streams.ListStreams()).empty());
  EXPECT_TRUE(Must(streams.DropNamespace("shop")));
  EXPECT_OK(streams.CreateNamespace("team", {{"k", "v"}}));
  EXPECT_EQ(Must(streams.LoadNamespace("team")).at("k"), "v");
  EXPECT_EQ(Must(streams.ListNamespaces()), (Texts{"team"}));
}

TEST_F(StreamApi, AReadOnlyCatalogReadsAndChangesNothing) {
  AppendNumbers(NewLog(), 2);
  const StreamCatalog& read_only = Reopen({.read_only = true});
  const Log log = Must(read_only.OpenLog("s"));
  EXPECT_CODE(log.Append("x"), kPermissionDenied);
  EXPECT_CODE(log.Flush(), kPermissionDenied);
  EXPECT_CODE(log.SoftTrim(Offset(0)), kPermissionDenied);
  EXPECT_CODE(log.OpenCursor("c"), kPermissionDenied);
  EXPECT_CODE(read_only.DropStream("s"), kPermissionDenied);
  EXPECT_CODE(read_only.OpenWriter("s"), kPermissionDenied);
  const LogCursor cursor = Must(log.OpenEphemeralCursor("c"));
  EXPECT_OK(cursor.MarkDelete(Offset(0)));
  EXPECT_EQ(TextsOf(Must(cursor.ReadEntries(5))), (Texts{"1"}));
  EXPECT_OK(log.Close());
}

TEST(RoutingApi, HashesKeysAsKafkaDoes) {
  // Values of Kafka's Utils.murmur2.
  const std::map<std::string, std::int32_t> hashes = {{"21", -973932308},
                                                      {"abc", 479470107},
                                                      {"foobar", -790332482},
                                                      {"a-little-bit-long-string", -985981536},
                                                      {"मुंबई", 1384912785}};
  constexpr int kMax = std::numeric_limits<int>::max();
  for (const auto& [key, hash] : hashes) {
    EXPECT_EQ(PartitionForKey(key, kMax), hash & kMax) << key;
    EXPECT_EQ(PartitionForKey(key, 12), (hash & kMax) % 12) << key;
  }
}

TEST_F(StreamApi, RoutesWrites) {
  Must(catalog().CreateStream("s", 3));
  const StreamWriter writer = Must(catalog().OpenWriter("s"));
  for (int i = 0; i < 4; ++i) EXPECT_EQ(Must(writer.Write(RoutingKey::RoundRobin(), "x")).partition, i % 3);
  const WriteResult keyed = Must(writer.Write(RoutingKey::OfKey("foobar"), "keyed"));
  EXPECT_EQ(keyed.partition, PartitionForKey("foobar", 3));
  EXPECT_EQ(keyed.log, writer.layout().ResolveForWrite(RoutingKey::OfKey("foobar")).value());
  EXPECT_CODE(writer.Write(RoutingKey::OfIndex(3), "x"), kInvalidArgument);
  EXPECT_CODE(writer.Flush(), kInvalidArgument);

  const StreamReader reader = Must(catalog().OpenReader("s"));
  EXPECT_EQ(TextsOf(Must(reader.Read(keyed.log, keyed.header.offset)).entries), (Texts{"keyed"}));
  EXPECT_CODE(reader.Read(NewLog("other").id(), Offset(0)), kInvalidArgument);
}

TEST_F(StreamApi, ReadsAndAwaitsAThousandPartitions) {
  constexpr int kPartitions = 1000;
  const std::vector<LogId> logs = Must(catalog().CreateStream("s", kPartitions)).logs;
  const StreamWriter writer = Must(catalog().OpenWriter("s", {.stop_on_failure = true}));
  for (int i = 0; i < 2 * kPartitions; ++i) (void)writer.Write(RoutingKey::RoundRobin(), std::to_string(i));
  EXPECT_OK(writer.Flush());

  const LogStorage storage = catalog().log_storage();
  std::vector<LogReadRequest> requests;
  std::vector<StreamPosition> ends;
  for (const LogId log : logs) requests.push_back({log, Offset(0)});
  requests[1].until = Offset(1);
  const auto reads = FromAllShards([&] { return Must(catalog().OpenReader("s")).ReadMany(requests); });
  const auto ranges = FromAllShards([&] { return storage.GetRanges(logs); });
  for (int i = 0; i < kPartitions; ++i) {
    Texts expected = {std::to_string(i), std::to_string(i + kPartitions)};
    if (i == 1) expected.pop_back();
    ASSERT_EQ(TextsOf(reads.at(i)->entries), expected);
    ASSERT_EQ(ranges.at(i)->end, Offset(2));
    ends.push_back({logs[i], Offset(2)});
  }
  const auto bounded = FromAllShards([&] { return storage.ReadMany(requests, {.max_bytes = 1}); });
  EXPECT_EQ(TextsOf(bounded[0]->entries), (Texts{"0"}));
  EXPECT_EQ(bounded[5]->next_offset, Offset(0));

  EXPECT_TRUE(Must(storage.AwaitAny(ends, milliseconds(1))).empty());
  auto waiting = storage.AwaitAny(ends, milliseconds::max());
  Must(writer.Write(RoutingKey::OfIndex(777), "wake"));
  EXPECT_EQ(Must(std::move(waiting)), std::vector<std::size_t>{777});
  EXPECT_OK(writer.Close());
}

TEST_F(StreamApi, OneDeletedLogDoesNotFailTheOthers) {
  const Log deleted = NewLog("deleted");
  const Log kept = NewLog("kept");
  AppendNumbers(kept, 1);
  Must(catalog().DropStream("deleted"));
  const auto reads = Must(catalog().log_storage().ReadMany({{deleted.id(), Offset(0)}, {kept.id(), Offset(0)}}));
  EXPECT_CODE(reads.at(0), kFenced);
  EXPECT_EQ(TextsOf(reads.at(1)->entries), (Texts{"0"}));
  EXPECT_TRUE(Must(catalog().log_storage().ReadMany({})).empty());
}

TEST_F(StreamApi, TextForATopicNamesTheBuilder) {
  const Log log = NewLog("s", Binding::kKafka);
  for (const char* text : {"hello", "a text that is longer than the first fields of a record batch"}) {
    EXPECT_NE(log.Append(text).Get().status().message().find("kafka::RecordBatchBuilder"), std::string::npos);
  }
}

TEST_F(StreamApi, PropertiesThatWouldBeIgnoredAreRefused) {
  EXPECT_CODE(catalog().CreateStream("s", 1, {{"retention.ms", "7d"}}), kInvalidArgument);
  EXPECT_CODE(catalog().CreateStream("s", 1, Binding::kKafka, {{"max.message.bytes", "1KB"}}), kInvalidArgument);
  Must(catalog().CreateStream("raw", 1, {{"max.message.bytes", "1KB"}}));
  Must(catalog().CreateStream("topic", 1, Binding::kKafka, {{"max.message.bytes", "1000"}}));
  PropertyChange change;
  change.set["segment.ms"] = "soon";
  Must(catalog().SetStreamProperties("raw", change));
  EXPECT_CODE(catalog().SetStreamProperties("topic", change), kInvalidArgument);
  change.set["retention.bytes"] = "-7";
  EXPECT_CODE(catalog().SetStreamProperties("raw", change), kInvalidArgument);
}

TEST_F(StreamApi, EveryWayToAppendValidatesKafkaPayloads) {
  const LogId id = NewLog("s", Binding::kKafka).id();
  const LogStorage storage = Reopen().log_storage();  // has to look the binding up
  const Buffer valid = BatchOf({"a", "b"}).payload();
  std::string damaged(valid.text());
  damaged.back() ^= 1;
  EXPECT_CODE(storage.Append(id, 2, Buffer::CopyOf(damaged)), kInvalidArgument);
  EXPECT_CODE(kafka::RecordBatch::Parse(Buffer::CopyOf(damaged)), kInvalidArgument);
  const Log log = Must(catalog().OpenLog("s"));
  EXPECT_CODE(log.Append("not a batch"), kInvalidArgument);
  EXPECT_CODE(log.Append(3, valid), kInvalidArgument);
  EXPECT_CODE(Must(catalog().OpenWriter("s")).Write(RoutingKey::RoundRobin(), 1, valid), kInvalidArgument);
  EXPECT_EQ(Must(storage.Append(id, 2, valid)).offset, Offset(0));
  EXPECT_EQ(Must(log.Append(kafka::RecordBatch::Parse(valid).value())).end(), Offset(4));
}

TEST_F(StreamApi, RecordsSurviveBuildingAppendingAndIterating) {
  const Log log = NewLog("s", Binding::kKafka);
  const std::vector<kafka::RecordHeader> headers = {{"h", "1"}, {"null", std::nullopt}};
  for (const Compression codec :
       {Compression::kNone, Compression::kGzip, Compression::kSnappy, Compression::kLz4, Compression::kZstd}) {
    kafka::RecordBatchBuilder builder(codec);
    EXPECT_CODE(builder.Finish(), kInvalidArgument);
    EXPECT_OK(builder.Add(5, std::nullopt, "skipped"));
    EXPECT_OK(builder.Add(7, "key", std::nullopt, headers));
    const Offset second = Must(log.Append(builder.Finish().value())).offset + 1;

    kafka::RecordIterator records(Must(log.ReadEntry(second)), second);
    ASSERT_TRUE(records.Next().value());
    EXPECT_EQ(records.record().offset, second.value());
    EXPECT_EQ(records.record().timestamp_ms, 7);
    EXPECT_EQ(records.record().key, "key");
    EXPECT_FALSE(records.record().value);
    EXPECT_EQ(records.record().headers, headers);
    EXPECT_FALSE(records.Next().value());
  }
}

TEST(RecordIteratorApi, ReportsAWrongRecordCount) {
  for (const std::int32_t claimed : {1, 3}) {
    kafka::RecordIterator records(LogEntry{{Offset(10), claimed}, BatchOf({"a", "b"}).payload()});
    Result<bool> more = true;
    while (more.ok() && *more) more = records.Next();
    EXPECT_CODE(more, kCorrupt);
    EXPECT_CODE(records.Next(), kCorrupt);
  }
}

}  // namespace
}  // namespace lakestream::api_test
