#include "topic/topic_reader.h"

#include <gtest/gtest.h>

#include <map>
#include <sstream>

#include "format/gateway_keys.h"
#include "log/reader/log_watch.h"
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

/// Like PostgreSQL's: others' hints can be lost, and a confirmation repairs them.
class ConfirmedHints final : public ForwardingMetadataStore {
 public:
  using ForwardingMetadataStore::ForwardingMetadataStore;
  std::uint64_t ChangeHint(const Partition& partition) override { return inner().ChangeHint(partition) - lost; }
  Task<Status> AwaitChange(OpContext context, Partition partition, std::uint64_t seen) override {
    return inner().AwaitChange(std::move(context), std::move(partition), seen + lost);
  }
  MonotonicTime HintsConfirmedAt() override { return confirmed_at; }

  std::uint64_t lost = 0;
  MonotonicTime confirmed_at = MonotonicTime::min();
};

/// Each record's value is its offset.
class OwnPuts : public testing::TestWithParam<int> {
 protected:
  OwnPuts() { Append(); }

  MetadataRecord Append() {
    const std::string value = std::to_string(end_++);
    const std::string key = world_.Append(kLog, value, {{1, value}});
    return **world_.sim.Run(world_.memory_meta.Get(OpContext(), Partition::OfLog(kLog), key));
  }
  void AppendOwn(bool answered = true) {
    logs_.watch().ExpectOwnPut(kLog);
    const MetadataRecord record = Append();
    logs_.watch().OnOwnPut(kLog, answered ? &record : nullptr);
  }
  void Confirm() {
    meta_.lost = 0;
    meta_.confirmed_at = world_.sim.Now();
  }
  void Pass(Duration time) { ASSERT_TRUE(world_.sim.RunFor(time).ok()); }
  Task<Result<std::string>> Start(std::int64_t from, Duration wait) {
    return FetchOne(reader_, OpContext().WithDeadline(world_.sim.Now() + wait), Offset(from), false);
  }

  ReaderWorld world_{static_cast<std::uint64_t>(GetParam())};
  ConfirmedHints meta_{world_.meta};
  LogReader logs_{world_.sim.runtime(), meta_, world_.objects, world_.compacted, world_.homes, ReaderOptions()};
  TopicReader reader_{logs_};
  std::int64_t end_ = 0;
};

TEST_P(OwnPuts, AreReadWithoutALookupWhileHintsAreConfirmed) {
  EXPECT_EQ(*world_.sim.Run(Start(0, milliseconds(1))), "[0,1) 0:0 ->1");
  world_.meta.reads.clear();
  SimNode& node = world_.sim.AddNode("consumer");
  for (int i = 1; i < 20; ++i) {
    std::vector<std::string> results;
    node.Spawn(Store(Start(i, seconds(5)), &results));
    Pass(milliseconds(400));
    Confirm();
    AppendOwn();
    Pass(milliseconds(1));
    const std::string at = std::to_string(i);
    const std::string next = std::to_string(i + 1);
    ASSERT_EQ(results, std::vector{"[0," + next + ") " + at + ":" + at + " ->" + next});
    EXPECT_EQ(*world_.sim.Run(Start(i, milliseconds(1))), results.front());
  }
  EXPECT_EQ(world_.meta.reads.size() + static_cast<std::size_t>(world_.meta.scans), 0U);
}

TEST_P(OwnPuts, HideNoOtherWriterAndNoTrimThatIsASecondOld) {
  Random& random = world_.sim.Stream("steps");
  std::map<MonotonicTime, std::int64_t> markers = {{MonotonicTime::min(), 0}};
  for (int step = 0; step < 400; ++step) {
    const std::uint64_t kind = random.Below(10);
    if (kind < 4) AppendOwn(kind > 0 || random.Below(2) == 0);
    if (kind == 4 || kind == 5) meta_.lost += random.Below(2);
    if (kind == 4) Append();
    if (kind == 5) world_.SetMarker(kLog, markers[world_.sim.Now()] = std::max<std::int64_t>(end_ - 2, 0));
    if (kind == 6) Confirm();
    Pass(milliseconds(random.Below(300)));

    const std::int64_t from = std::max<std::int64_t>(end_ - 1 - static_cast<std::int64_t>(random.Below(4)), 0);
    std::istringstream fetched(*world_.sim.Run(Start(from, milliseconds(1))));
    char bracket = 0;
    std::int64_t start = -1;
    std::int64_t end = -1;
    fetched >> bracket >> start >> bracket >> end >> bracket;
    SCOPED_TRACE(fetched.str());
    ASSERT_GE(start, std::prev(markers.upper_bound(world_.sim.Now() - milliseconds(1001)))->second);
    ASSERT_LE(end, end_);
    ASSERT_TRUE(end == end_ || meta_.lost > 0);
    for (std::int64_t offset = from; from >= start && offset < end; ++offset) {
      std::string entry;
      fetched >> entry;
      ASSERT_EQ(entry, std::to_string(offset) + ":" + std::to_string(offset));
    }
  }
}

INSTANTIATE_TEST_SUITE_P(Seeds, OwnPuts, testing::Range(1, 6));

}  // namespace
}  // namespace lakestream::topic_reader_test
