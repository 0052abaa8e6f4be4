#include "topic/topic_reader.h"

#include <gtest/gtest.h>

#include "format/gateway_keys.h"
#include "log/reader/testing/reader_world.h"

namespace lakestream::topic_reader_test {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

const LogId kLog(7);

/// Loses every hint while `deaf` is set.
class LossyHints final : public ForwardingMetadataStore {
 public:
  using ForwardingMetadataStore::ForwardingMetadataStore;
  std::uint64_t ChangeHint(const Partition& partition) override { return deaf ? 0 : inner().ChangeHint(partition); }
  Task<Status> AwaitChange(OpContext context, Partition partition, std::uint64_t seen) override {
    const Partition unused = Partition::Named("unused");
    if (deaf) return inner().AwaitChange(std::move(context), unused, inner().ChangeHint(unused));
    return inner().AwaitChange(std::move(context), std::move(partition), seen);
  }
  bool deaf = false;
};

/// The steps of a Fetch. Returns "[start,end) entries", or the status code.
Task<Result<std::string>> FetchOne(TopicReader reader, OpContext waiting, Offset from, bool fresh) {
  const std::vector<ReadTarget> targets(1, ReadTarget{kLog, from});
  const TrackedLogList list(targets);
  const TrackedLog& log = *list.logs().front();
  const LookupTicket since = reader.Now();
  co_await reader.LookUp(OpContext(), list.logs(), since, fresh);
  while (!log.ready()) {
    const Status waited = co_await reader.AwaitChange(waiting, list.logs(), std::stop_token());
    if (!waited.ok()) break;
    co_await reader.LookUp(OpContext(), list.logs(), since, fresh);
  }
  const Result<PartitionRange> range = TopicReader::RangeOf(log.ends, log.scope);
  if (!range.ok()) co_return std::string(StatusCodeName(range.status().code()));
  const std::string text = "[" + std::to_string(range->start.value()) + "," + std::to_string(range->end.value()) + ")";
  if (from < range->start) co_return text;
  const std::vector<TargetRead> reads = co_await reader.Read(OpContext(), list.logs(), 1000);
  co_return text + " " + ReaderWorld::Text(reads.front().read);
}

class TopicReaderTest : public testing::Test {
 protected:
  TopicReaderTest() {
    Append("a");
    Append("b");
  }
  void Append(const std::string& value) { world_.Append(kLog, value, {{1, value}}); }
  Task<Result<std::string>> Start(std::int64_t from, Duration wait, bool fresh = false) {
    return FetchOne(reader_, OpContext().WithDeadline(world_.sim.Now() + wait), Offset(from), fresh);
  }
  std::string Fetch(std::int64_t from, Duration wait = milliseconds(1), bool fresh = false) {
    return *world_.sim.Run(Start(from, wait, fresh));
  }
  /// Since the last call.
  std::size_t MetadataReads() {
    return std::exchange(world_.meta.reads, {}).size() + static_cast<std::size_t>(std::exchange(world_.meta.scans, 0));
  }
  void Pass(Duration time) { ASSERT_TRUE(world_.sim.RunFor(time).ok()); }

  ReaderWorld world_;
  LossyHints meta_{world_.meta};
  LogReader logs_{world_.sim.runtime(), meta_, world_.objects, world_.compacted, world_.homes, ReaderOptions()};
  TopicReader reader_{logs_};
};

TEST_F(TopicReaderTest, ANewBatchTakesOneMetadataReadAndACachedOneNone) {
  EXPECT_EQ(Fetch(0), "[0,2) 0:a 1:b ->2");
  MetadataReads();
  Append("c");
  EXPECT_EQ(Fetch(2), "[0,3) 2:c ->3");
  EXPECT_EQ(MetadataReads(), 1u);
  EXPECT_EQ(Fetch(2), "[0,3) 2:c ->3");
  EXPECT_EQ(Fetch(0), "[0,3) 0:a 1:b 2:c ->3");
  EXPECT_EQ(Fetch(3), "[0,3) ->3");
  EXPECT_EQ(MetadataReads(), 0u);
  EXPECT_EQ(Fetch(3, milliseconds(1), true), "[0,3) ->3");
  EXPECT_EQ(MetadataReads(), 1u);
}

Task<void> Store(Task<Result<std::string>> fetch, std::vector<std::string>* results) {
  const Result<std::string> result = co_await fetch;
  results->push_back(*result);
}

TEST_F(TopicReaderTest, WaitingConsumersShareTheLookupOfANewBatch) {
  std::vector<std::string> results;
  SimNode& node = world_.sim.AddNode("consumers");
  for (int i = 0; i < 100; ++i) node.Spawn(Store(Start(2, seconds(60)), &results));
  Pass(seconds(1));
  MetadataReads();
  Append("c");
  Pass(seconds(1));
  EXPECT_EQ(results, std::vector<std::string>(100, "[0,3) 2:c ->3"));
  EXPECT_EQ(MetadataReads(), 1u);
}

TEST_F(TopicReaderTest, TrimsAndDeletionsAreSeenAtOnce) {
  Append("c");
  EXPECT_EQ(Fetch(0), "[0,3) 0:a 1:b 2:c ->3");
  world_.SetMarker(kLog, 1);
  EXPECT_EQ(Fetch(0), "[1,3)");
  world_.PutMeta(kLog, LogStartKey(kLog), "3");
  EXPECT_EQ(Fetch(2), "[3,3)");
  world_.PutMeta(kLog, WriteFenceKey(kLog), std::string(kWriteFenceValue));
  world_.RemoveIndex(kLog, 0, 3);
  EXPECT_EQ(Fetch(2), "fenced");
}

TEST_F(TopicReaderTest, ALostHintHidesATrimForASecondAndAnAppendForTen) {
  meta_.deaf = true;
  EXPECT_EQ(Fetch(0), "[0,2) 0:a 1:b ->2");
  world_.SetMarker(kLog, 1);
  Pass(seconds(1));
  EXPECT_EQ(Fetch(0), "[1,2)");
  Append("c");
  EXPECT_EQ(Fetch(2, milliseconds(10'001)), "[1,3) 2:c ->3");
  // A client that was told of a later offset is never given an end below it.
  Append("d");
  EXPECT_EQ(Fetch(4), "[1,4) ->4");
  world_.PutMeta(kLog, LogStartKey(kLog), "3");
  logs_.Invalidate(kLog);
  EXPECT_EQ(Fetch(2), "[3,4)");
}

TEST_F(TopicReaderTest, CommandsSeeEveryTrimAndStartAtTheLogStart) {
  meta_.deaf = true;
  world_.PutMeta(kLog, LogStartKey(kLog), "damaged");
  EXPECT_EQ(Fetch(0), "corrupt");
  EXPECT_EQ(world_.sim.Run(reader_.Ranges(OpContext(), {kLog}))->front().status().code(), StatusCode::kCorrupt);
  world_.PutMeta(kLog, LogStartKey(kLog), "1");
  const auto ranges = world_.sim.Run(reader_.Ranges(OpContext(), {kLog}));
  EXPECT_EQ(ranges->front()->start, Offset(1));
  const auto reads = world_.sim.Run(reader_.ReadMany(OpContext(), {{kLog, Offset(0)}}, 1000, MonotonicTime::max()));
  EXPECT_EQ(ReaderWorld::Text(reads->front().read), "1:b ->2");
}

}  // namespace
}  // namespace lakestream::topic_reader_test
