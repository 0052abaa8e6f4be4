// Consumers of many repacked logs on a bucket, in virtual time (docs/adr/0081).

#include <gtest/gtest.h>

#include "log/reader/cache_budget.h"
#include "log/reader/testing/compacted_world.h"
#include "log/reader/testing/slow_store.h"
#include "log/reader/tracked_log.h"
#include "objstore/wrap/remote_object_store.h"
#include "runtime/when_all.h"

namespace lakestream::replay_test {
namespace {

using namespace std::chrono_literals;
constexpr std::int64_t kMiB = 1 << 20;
constexpr std::int32_t kRowBytes = 4000;

/// Which logs a client moves to the end of its next request.
enum class Moves : std::uint8_t { kServed, kFirst };

struct Consumer {
  std::vector<ReadTarget> targets;
  Moves moves = Moves::kServed;
  std::int64_t max_bytes = 16 * kMiB;
};

class Replay : public testing::Test {
 protected:
  ~Replay() override { Stop(); }

  static std::string Label(std::int64_t row) { return std::to_string(row) + ";"; }

  /// Gives each log one file. They are equal, and stored once.
  void Write(int logs, int rows) {
    CompactedDraft draft;
    draft.directory = PlainLogHomes::Of(LogId(0)).directory;
    draft.compression = Compression::kNone;
    CompactedDraft::File& file = draft.files.emplace_back();
    file.name = "lks-1.parquet";
    file.serde_type = PlainLogHomes::Of(LogId(0)).entry_serde_type;
    for (int row = 0; row < rows; ++row) {
      draft.cumulative_size = draft.bytes += kRowBytes;
      file.rows.push_back(LogEntryHeader{draft.end, 1, 0, kRowBytes, draft.bytes});
      file.last_offset = std::exchange(draft.end, draft.end + 1);
      std::string payload = Label(row);
      payload.resize(kRowBytes, 'x');
      file.payloads.emplace_back(std::move(payload));
    }
    world_.WriteFiles(draft);
    for (int log = 0; log < logs; ++log) {
      draft.log = LogId(log);
      world_.InstallRecord(draft);
    }
    bucket_.alias = [this, path = draft.PathOf(0), companion = draft.CompanionOf(0)](const std::string& key) {
      companions_ += key.ends_with(".index") ? 1 : 0;
      return key.ends_with(".index") ? companion : path;
    };
    rows_ = rows;
  }

  void Stop() {
    if (reader_ != nullptr) {
      EXPECT_TRUE(world_.sim.Run(reader_->Stop()).ok());
    }
  }
  /// With a gateway's limits, divided by `divisor`.
  void Start(int divisor = 1) {
    Stop();
    options_.cache_bytes = options_.read_ahead_bytes = 128 * kMiB / divisor;
    reader_ = std::make_unique<LogReader>(world_.sim.runtime(), world_.meta, world_.objects, remote_.backlog(),
                                          world_.homes, options_);
    reader_->Start();
    bucket_.gets = bucket_.bytes = companions_ = bytes_ = 0;
  }

  static Consumer ConsumerOf(int first, int logs, Moves moves = Moves::kServed) {
    Consumer consumer = {.targets = {}, .moves = moves};
    for (int i = 0; i < logs; ++i) consumer.targets.push_back({LogId(first + i), Offset(0), {.max_bytes = kMiB}});
    return consumer;
  }

  /// Returns the payload bytes.
  std::int64_t Advance(Consumer& consumer, const std::vector<TargetRead>& reads) {
    std::int64_t bytes = 0;
    std::vector<ReadTarget> kept;
    std::vector<ReadTarget> moved;
    for (std::size_t i = 0; i < reads.size(); ++i) {
      ReadTarget target = consumer.targets[i];
      EXPECT_EQ(reads[i].status.ToString(), "ok");
      for (const LogEntry& entry : reads[i].read.entries) {
        EXPECT_TRUE(entry.header.offset == target.from && entry.payload.text().starts_with(Label(target.from.value())));
        target.from = entry.header.end();
        bytes += std::ssize(entry.payload);
      }
      const bool moves = consumer.moves == Moves::kFirst ? i == 0 : !reads[i].read.entries.empty();
      if (target.from < Offset(rows_)) (moves ? moved : kept).push_back(target);
    }
    kept.insert(kept.end(), moved.begin(), moved.end());
    consumer.targets = std::move(kept);
    EXPECT_LE(reader_->stats().cache_bytes, options_.cache_bytes + options_.read_ahead_bytes);
    bytes_ += bytes;
    return bytes;
  }

  /// Reads as Fetch does. The client handles 250 MiB a second, and makes no request meanwhile.
  Task<Status> Consume(Consumer* consumer, int max_reads = 10'000) {
    for (int i = 0; i < max_reads && !consumer->targets.empty() && !HasFailure(); ++i) {
      const OpContext context = OpContext().WithDeadline(world_.sim.Now() + 15s);
      const TrackedLogList list(consumer->targets);
      const ReadPace pace = {1, true};
      LS_CO_TRY(co_await reader_->Locate(context, list.logs(), std::nullopt));
      const std::vector<TargetRead> reads =
          co_await reader_->ReadTracked(context, list.logs(), consumer->max_bytes, pace);
      const Duration handling = Duration(4ms) * Advance(*consumer, reads) / kMiB;
      LS_CO_TRY(co_await SleepFor(world_.sim.runtime(), context, handling));
    }
    co_return OkStatus();
  }

  /// Returns MiB per second.
  double Run(std::vector<Consumer> group) {
    const MonotonicTime start = world_.sim.Now();
    std::vector<Task<Status>> tasks;
    tasks.reserve(group.size());
    for (Consumer& consumer : group) tasks.push_back(Consume(&consumer));
    EXPECT_TRUE(world_.sim.RunUntilDone(WhenAll(world_.sim.runtime(), std::move(tasks))).has_value());
    for (const Consumer& consumer : group) EXPECT_EQ(consumer.targets.size(), 0U);
    const double rate = mib() / std::chrono::duration<double>(world_.sim.Now() - start).count();
    RecordProperty("mib_per_s", std::to_string(rate));
    return rate;
  }
  double mib() const { return static_cast<double>(bytes_) / kMiB; }
  double GetsPerMib() const { return static_cast<double>(bucket_.gets) / mib(); }

  CompactedWorld world_;
  SlowStore bucket_{world_.sim.runtime(), world_.memory_compacted};
  RemoteObjectStore remote_{world_.sim.runtime(), bucket_, RemoteStoreOptions()};
  ReaderOptions options_;
  std::unique_ptr<LogReader> reader_;
  std::int64_t rows_ = 0;
  std::int64_t companions_ = 0;
  std::int64_t bytes_ = 0;
};

// A file takes four turns. So the least is 1.5 GETs for each MiB, with its companion and its footer.
// One GET in a hundred is slow, and is sent again.
constexpr int kFourTurns = 4 * (kMiB / kRowBytes);

TEST_F(Replay, AWideReplayOpensEachFileOnceAndHidesTheBucket) {
  Write(150, kFourTurns);
  for (const Moves moves : {Moves::kServed, Moves::kFirst}) {
    Start();
    EXPECT_GT(Run({ConsumerOf(0, 150, moves)}), 150);
    EXPECT_LT(companions_, 160);
    EXPECT_LT(GetsPerMib(), 1.7);
    EXPECT_LT(bucket_.bytes, bytes_ * 12 / 10);
  }
}

TEST_F(Replay, SoDoesOneWithTheCachesOfASmallPod) {
  Write(150, kFourTurns);
  Start(4);
  Consumer consumer = ConsumerOf(0, 150);
  consumer.max_bytes /= 4;
  EXPECT_GT(Run({consumer}), 80);
  EXPECT_LT(companions_, 160);
  EXPECT_LT(GetsPerMib(), 1.7);
}

TEST_F(Replay, AnyDivisionOfTheLogsTakesFewRequests) {
  Write(120, kFourTurns);
  for (const int each : {1, 12, 30}) {
    Start();
    std::vector<Consumer> group;
    for (int first = 0; first < 120; first += each) group.push_back(ConsumerOf(first, each));
    Run(std::move(group));
    EXPECT_LT(companions_, 130) << each;
    EXPECT_LT(GetsPerMib(), 1.9) << each;
  }
}

TEST_F(Replay, ASmallFileTakesTwoRequests) {
  Write(2000, 25);
  Start();
  Run({ConsumerOf(0, 2000)});
  EXPECT_LT(bucket_.gets, 2000 * 22 / 10);
}

TEST_F(Replay, OneEntryOfASmallFileTakesItsPageOnly) {
  Write(1, 200);
  Start();
  ASSERT_TRUE(world_.ReadWith(*reader_, LogId(0), 0, {1, 1}).ok());
  EXPECT_LT(bucket_.bytes, 128 << 10);
}

TEST_F(Replay, AConsumerThatStopsWastesTwoResponsesAndHoldsNoRoomForLong) {
  Write(300, kFourTurns);
  Start();
  for (const int first : {0, 100, 200}) {
    Consumer consumer = ConsumerOf(first, 100);
    bucket_.bytes = 0;
    ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
    ASSERT_TRUE(world_.sim.RunFor(11s).ok());
    EXPECT_NEAR(static_cast<double>(bucket_.bytes) / (16 * kMiB), 3.25, 0.25) << first;
  }
}

TEST_F(Replay, ALiveLogIsServedInEveryResponse) {
  Write(100, kFourTurns);
  Start();
  const LogId live(100);
  Consumer consumer = ConsumerOf(0, 101);
  for (int i = 0; i < 20; ++i) {
    world_.Append(live, "o" + std::to_string(i), {{1, Label(i)}});
    ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
    ASSERT_EQ(std::ranges::find(consumer.targets, live, &ReadTarget::log)->from, Offset(i + 1));
  }
}

TEST(ProtectedItems, OutlastManyGenerationsButTakeAtMostHalfOfTheCache) {
  CacheBudget budget(1000);
  const std::lock_guard lock(budget.mutex());
  int kept = 10;
  for (int i = 0; i < 10; ++i) budget.ProtectLocked(budget.AddLocked(100, [&kept] { --kept; }), true);
  const auto pass = [&budget](int items) {
    for (int i = 0; i < items; ++i) {
      budget.AddLocked(100, [] {});
      budget.ShrinkLocked();
    }
  };
  pass(100);
  EXPECT_EQ(kept, 5);
  pass(1000);
  EXPECT_EQ(kept, 0);
}

}  // namespace
}  // namespace lakestream::replay_test
