// Lagging consumers on a bucket, in virtual time (docs/adr/0011).

#include <gtest/gtest.h>

#include <cmath>
#include <map>
#include <numeric>

#include "log/reader/testing/compacted_world.h"
#include "log/reader/testing/slow_store.h"
#include "log/reader/tracked_log.h"
#include "log/staging/staged_keys.h"
#include "objstore/wrap/remote_object_store.h"
#include "runtime/when_all.h"

namespace lakestream::catch_up_test {
namespace {

using namespace std::chrono_literals;
constexpr std::int64_t kMiB = 1 << 20;

struct Load {
  int first_log = 0;
  int logs = 300;
  double skew = 1;  ///< 1 divides the batches evenly; with 3, the first of 300 logs gets 15%
  int objects = 20;
  Duration interval = 1s;  ///< between objects
  int batches = 1000;      ///< in each object
  std::size_t batch_bytes = 1000;
  bool staged = true;
  bool packed = true;  ///< false: only the staged records are written
};

struct Consumer {
  std::vector<ReadTarget> targets;
  std::int64_t max_bytes = 16 * kMiB;
  std::int64_t min_bytes = 1;
  bool rotates = true;  ///< as Java does, it asks last for the logs that had entries

  std::int64_t bytes = 0;
  Duration slowest = {};
  std::map<LogId, int> waits = {};  ///< reads since the log had entries
  int longest_wait = 0;
  std::map<LogId, StatusCode> errors = {};
};

/// Never responds for one object, and can fail the ranges that hold one byte, as a disk does.
class BrokenStore final : public ForwardingObjectStore {
 public:
  BrokenStore(Runtime& runtime, ObjectStore& inner) : ForwardingObjectStore(inner), runtime_(runtime) {}
  std::string silent;
  std::optional<std::uint64_t> damaged_byte;

  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override {
    if (key == silent) LS_CO_TRY(co_await SleepFor(runtime_, context, 1h));
    if (damaged_byte && *damaged_byte >= range.offset && *damaged_byte - range.offset < range.length)
      co_return Corrupt("a block is damaged");
    co_return co_await inner().Get(std::move(context), std::move(key), range);
  }

 private:
  Runtime& runtime_;
};

class CatchUp : public testing::Test {
 protected:
  explicit CatchUp(std::uint64_t seed = 1) : world_(seed) { reader_.Start(); }
  ~CatchUp() override { EXPECT_TRUE(world_.sim.Run(reader_.Stop()).ok()); }

  static std::string Label(LogId log, std::int64_t offset) {
    return std::to_string(log.value()) + "/" + std::to_string(offset) + ";";
  }
  static std::string PackName(int number) { return std::to_string(number) + ".pack"; }
  int Draw(int below) { return static_cast<int>(world_.sim.Stream("load").Below(below)); }
  int OneOf(const std::vector<int>& values) { return values[Draw(static_cast<int>(values.size()))]; }
  void Pass(Duration time) { ASSERT_TRUE(world_.sim.RunFor(time).ok()); }
  void Put(const std::string& name, const std::string& bytes) {
    ASSERT_TRUE(
        world_.sim
            .Run(world_.memory_objects.Put(OpContext(), name, BufferChain(Buffer::CopyOf(bytes)), PutMode::kOverwrite))
            .ok());
  }

  /// Adds an ordinary object, or a member of a pack, to `stored`, and publishes it.
  void WriteBatches(const Load& load, int batches, const std::string& name, std::string& stored) {
    std::map<LogId, int> counts;
    for (int i = 0; i < batches; ++i) {
      ++counts[LogId(load.first_log + static_cast<int>(load.logs * std::pow(Draw(1'000'000) / 1e6, load.skew)))];
    }
    std::vector<WalSection> sections;
    std::string region;
    for (const auto& [log, count] : counts) {
      WalSection& section = sections.emplace_back(WalSection{log, {}});
      for (int i = 0; i < count; ++i) {
        const std::size_t at = region.size();
        section.entries.push_back({static_cast<std::int32_t>(at), static_cast<std::int32_t>(load.batch_bytes), 1});
        region.append(Label(log, ends_[log]++)).resize(at + load.batch_bytes, 'x');
      }
    }
    const Buffer object(std::string(EncodeWalHeader(sections)->text()) + region);
    const PackMember member = {name, stored.size() + kPackFrameBytes, object.size()};
    const Buffer bytes = load.staged ? FramePackMember(BufferChain(object)) : object;
    stored += bytes.text();
    if (load.staged && !load.packed) {
      ASSERT_TRUE(
          world_.sim.Run(world_.memory_meta.Put(OpContext(), StagedPartition(), StagedKey(member), bytes, WriteGuard()))
              .ok());
    }
    for (const WalSection& section : sections) {
      world_.Publish(section.log,
                     *MakeRawEntryIndex(section, load.staged ? member.Location() : name, std::ssize(region), false));
    }
  }

  void Write(const Load& load) {
    const int members = load.staged ? (load.batches + 3) / 4 : 1;
    for (int i = 0; i < load.objects; ++i) {
      const std::string name = load.staged ? PackName(objects_++) : std::to_string(objects_++);
      std::string stored;
      for (int k = 0; k < members; ++k) {
        WriteBatches(load, load.batches / members, name, stored);
        Pass(load.interval / members);
      }
      if (load.staged && !load.packed) {
        unpacked_[name] = stored;
      } else {
        Put(name, stored);
      }
    }
  }

  void Pack() {
    for (const auto& [name, bytes] : std::exchange(unpacked_, {})) Put(name, bytes);
    const KeyRange all = AllStagedKeys();
    ASSERT_TRUE(
        world_.sim.Run(world_.memory_meta.DeleteRange(OpContext(), StagedPartition(), all.from, all.to, WriteGuard()))
            .ok());
  }

  /// Divides the logs among the consumers of a group.
  std::vector<Consumer> Group(std::size_t size, std::int64_t log_bytes = kMiB) const {
    std::vector<Consumer> group(std::min(size, ends_.size()));
    std::size_t i = 0;
    for (const auto& [log, end] : ends_)
      group[i++ % group.size()].targets.push_back({log, Offset(0), {.max_bytes = log_bytes}});
    return group;
  }

  void Check(Consumer& consumer, const std::vector<TargetRead>& reads) {
    std::int64_t bytes = 0;
    std::size_t entries = 0;
    for (std::size_t i = 0; i < reads.size(); ++i) {
      ReadTarget& target = consumer.targets[i];
      const std::vector<LogEntry>& got = reads[i].read.entries;
      if (!reads[i].status.ok()) consumer.errors[target.log] = reads[i].status.code();
      if (!got.empty() && got.front().header.offset == Offset(trimmed_[target.log]))
        target.from = std::max(target.from, got.front().header.offset);
      const std::int64_t before = bytes;
      for (const LogEntry& entry : got) {
        ASSERT_EQ(entry.header.offset, target.from);
        ASSERT_TRUE(entry.payload.text().starts_with(Label(target.log, target.from.value())));
        target.from = entry.header.end();
        bytes += std::ssize(entry.payload);
      }
      EXPECT_TRUE(bytes - before <= target.bounds.max_bytes || got.size() == 1);
      entries += got.size();
      int& wait = consumer.waits[target.log];
      wait = got.empty() ? wait + 1 : 0;
      consumer.longest_wait = std::max(consumer.longest_wait, wait);
    }
    EXPECT_TRUE(bytes <= consumer.max_bytes || entries == 1);
    EXPECT_LE(reader_.stats().cache_bytes, ReaderOptions().cache_bytes + ReaderOptions().read_ahead_bytes);
    consumer.bytes += bytes;
    std::erase_if(consumer.targets,
                  [this](const ReadTarget& target) { return target.from == Offset(ends_[target.log]); });
    if (!consumer.rotates) return;
    std::ranges::stable_partition(consumer.targets,
                                  [&](const ReadTarget& target) { return consumer.waits[target.log] > 0; });
  }

  /// Reads as Fetch does, until `logs_left` are unfinished.
  Task<Status> Consume(Consumer* consumer, int max_reads = 20'000, std::size_t logs_left = 0) {
    for (int i = 0; i < max_reads && consumer->targets.size() > logs_left && !HasFailure(); ++i) {
      const MonotonicTime start = world_.sim.Now();
      const OpContext context = OpContext().WithDeadline(start + 15s);
      const TrackedLogList list(consumer->targets);
      const ReadPace pace = {consumer->min_bytes, true};
      LS_CO_TRY(co_await SleepFor(world_.sim.runtime(), context, 2ms));
      LS_CO_TRY(co_await reader_.Locate(context, list.logs(), std::nullopt));
      const std::vector<TargetRead> reads =
          co_await reader_.ReadTracked(context, list.logs(), consumer->max_bytes, pace);
      consumer->slowest = std::max(consumer->slowest, world_.sim.Now() - start);
      Check(*consumer, reads);
    }
    co_return OkStatus();
  }
  Task<void> ConsumeAll(Consumer* consumer) {
    (void)co_await Consume(consumer);
    --running_;
  }
  void Start(std::vector<Consumer>& group) {
    running_ = group.size();
    for (Consumer& consumer : group) node_.Spawn(ConsumeAll(&consumer));
  }
  /// Returns the milliseconds until all have caught up.
  std::int64_t Finish(const std::vector<Consumer>& group) {
    const MonotonicTime start = world_.sim.Now();
    while (running_ > 0) Pass(10ms);
    for (const Consumer& consumer : group) {
      EXPECT_EQ(consumer.targets.size(), 0U);
      EXPECT_EQ(consumer.errors.size(), 0U);
    }
    return ToMillis(world_.sim.Now() - start);
  }
  std::int64_t Read(std::vector<Consumer>& group) {
    Pass(1min);
    Start(group);
    return Finish(group);
  }

  CompactedWorld world_;
  BrokenStore broken_{world_.sim.runtime(), world_.memory_objects};
  SlowStore wal_{world_.sim.runtime(), broken_};
  RemoteObjectStore bucket_{world_.sim.runtime(), wal_, RemoteStoreOptions()};
  SlowStore compacted_{world_.sim.runtime(), world_.memory_compacted};
  LogReader reader_{world_.sim.runtime(), world_.meta,     bucket_,           compacted_,
                    world_.homes,         ReaderOptions(), &bucket_.backlog()};
  SimNode& node_ = world_.sim.AddNode("consumers");
  std::map<LogId, std::int64_t> ends_;
  std::map<LogId, std::int64_t> trimmed_;
  std::map<std::string, std::string> unpacked_;
  int objects_ = 0;
  std::size_t running_ = 0;
};

class CatchUpSeeds : public CatchUp, public testing::WithParamInterface<int> {
 protected:
  CatchUpSeeds() : CatchUp(GetParam()) {}
};

// The backlog exceeds the cache. It is written at the staging budget of 4 MiB/s, or at ten times that in objects.
TEST_P(CatchUpSeeds, ConsumersGainOnTheirProducers) {
  const bool staged = GetParam() % 2 == 0;
  const int batches = OneOf({64, 256, 1024});
  const Load load = {.logs = OneOf({1, 30, 300, 10'000}),
                     .skew = 1.0 * OneOf({1, 3, 8}),
                     .objects = 32,
                     .interval = staged ? 1000ms : 100ms,
                     .batches = batches,
                     .batch_bytes = static_cast<std::size_t>(4 * kMiB / batches),
                     .staged = staged};
  Write(load);
  std::vector<Consumer> group = Group(OneOf({1, 4, 30, 300}));
  const bool scattered = Draw(2) == 0;
  for (Consumer& consumer : group) {
    consumer.rotates = Draw(2) == 0;
    for (ReadTarget& target : consumer.targets)
      target.from = Offset(scattered ? Draw(1 + static_cast<int>(ends_[target.log] / 4)) : 0);
  }
  EXPECT_LT(Read(group), ToMillis(load.interval) * load.objects * 3 / 4)
      << load.logs << " logs, skew " << load.skew << ", " << batches << " batches, " << group.size() << " consumers, "
      << wal_.gets << " GETs";
}

TEST_P(CatchUpSeeds, MaintenanceDuringReadsChangesNoResult) {
  const int logs = OneOf({3, 20});
  for (int i = 0; i < 60; ++i) {
    Write({.logs = logs,
           .skew = 2,
           .objects = 1,
           .batches = 1 + Draw(40),
           .batch_bytes = static_cast<std::size_t>(OneOf({20, 3000})),
           .staged = Draw(3) > 0,
           .packed = Draw(2) == 0});
  }
  std::vector<CompactedDraft> drafts;
  for (const auto& [log, end] : ends_) drafts.push_back(world_.Draft(log, 0, end, {}));
  std::vector<Consumer> group = Group(1 + Draw(3), OneOf({1, 10'000, 100'000}));
  for (Consumer& consumer : group) {
    consumer.max_bytes = OneOf({1, 20'000, 100'000});
    consumer.min_bytes = OneOf({1, 50'000});
  }
  Start(group);
  Pass(1ms * Draw(60));
  Pack();
  for (const CompactedDraft& draft : drafts) {
    Pass(1ms * Draw(200 / logs));
    if (Draw(3) == 0) world_.SetMarker(draft.log, trimmed_[draft.log] = Draw(static_cast<int>(draft.end.value())));
    world_.Install(draft);
  }
  for (int i = 0; i < objects_; ++i) {
    world_.RemoveObject(std::to_string(i));
    world_.RemoveObject(PackName(i));
  }
  EXPECT_GT(running_, 0U);
  Finish(group);
}

TEST_P(CatchUpSeeds, EveryLogIsServedWithinAFewReadsWhateverItsAge) {
  for (int topic = 0; topic < 4; ++topic) {
    const int logs = OneOf({1, 10, 30});
    Write({.first_log = 100 * topic,
           .logs = logs,
           .objects = 300,
           .batches = 4,
           .batch_bytes = 100,
           .staged = Draw(2) == 0});
    if (Draw(2) == 0) world_.Compact(LogId(100 * topic), 0, ends_[LogId(100 * topic)]);
  }
  std::vector<Consumer> group = Group(1, OneOf({2000, 1 << 20}));
  group[0].rotates = Draw(2) == 0;
  Read(group);
  // The four ages take turns. Quiet logs share the turn of their age, which keeps the turns few but can fill a response
  // before it reaches each of them.
  EXPECT_LE(group[0].longest_wait, 5);
}

INSTANTIATE_TEST_SUITE_P(Reader, CatchUpSeeds, testing::Range(1, 13));

TEST_F(CatchUp, EachPackIsFetchedOnceAndLookedUpAtMostTwice) {
  Write({.skew = 3, .objects = 40});
  std::vector<Consumer> group = Group(1);
  Read(group);
  EXPECT_LE(wal_.gets, 44);
  EXPECT_LE(wal_.bytes, group[0].bytes * 11 / 10);
  EXPECT_LE(world_.meta.reads.size(), 100U);  // a read does not rely on the lookup of read-ahead in flight
}

TEST_F(CatchUp, TheNextWindowIsFetchedAheadOfAQuickReaderOnly) {
  Write({.objects = 40});
  Pass(1min);
  Consumer consumer = Group(1).front();
  consumer.max_bytes = 4 * kMiB;
  const auto read_after = [&](Duration pause) {
    Pass(pause);
    consumer.slowest = {};
    EXPECT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
    return ToMillis(consumer.slowest);
  };
  EXPECT_GT(read_after(0s), 30);
  EXPECT_LT(read_after(100ms), 10);
  EXPECT_LT(read_after(5s), 10);
  EXPECT_GT(read_after(5s), 30);
  EXPECT_LE(wal_.bytes, consumer.bytes * 12 / 10);
}

TEST_F(CatchUp, ALoneMemberIsFetchedWithoutItsPack) {
  Write({.logs = 10'000, .objects = 2});
  std::vector<Consumer> group(1, Group(10'000).front());
  Read(group);
  EXPECT_LE(wal_.bytes, 5 * group[0].bytes);
}

TEST_F(CatchUp, MinBytesTakesSeveralWindowsButNeverTheWholeTimeout) {
  Write({.logs = 1, .objects = 2000, .batches = 1});
  Consumer consumer = Group(1, 16 * kMiB).front();
  consumer.min_bytes = 100'000;
  ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
  EXPECT_EQ(consumer.bytes, 128'000);
  wal_.backoff = 1s;
  wal_.stuck_gets = 1'000'000;
  consumer.min_bytes = 16 * kMiB;
  ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
  EXPECT_GT(consumer.bytes, 256'000);
  EXPECT_LT(consumer.slowest, 6s);
}

TEST_F(CatchUp, AVerySlowBucketCausesNoError) {
  Write({.objects = 200, .batches = 20});
  wal_.backoff = 3s;
  wal_.stuck_gets = 1'000'000;
  std::vector<Consumer> group = Group(1);
  EXPECT_LT(Read(group), 40'000);
}

TEST_F(CatchUp, ASilentOrMissingObjectDelaysOtherLogsOnlyOnce) {
  for (int log = 0; log < 3; ++log) Write({.first_log = log, .logs = 1, .objects = log < 2 ? 100 : 1280, .batches = 1});
  broken_.silent = PackName(0);
  world_.RemoveObject(PackName(100));
  Consumer consumer = Group(1).front();
  ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
  EXPECT_LT(std::exchange(consumer.slowest, {}), 3s);
  ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 22, 2)).ok());
  EXPECT_EQ(consumer.bytes, 1'280'000);
  for (int i = 0; i < 12; ++i) {
    Pass(1s);
    ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
  }
  EXPECT_LT(consumer.slowest, 400ms);
  EXPECT_EQ(consumer.errors.at(LogId(0)), StatusCode::kDeadlineExceeded);
  EXPECT_EQ(consumer.errors.at(LogId(1)), StatusCode::kCorrupt);
}

TEST_F(CatchUp, ASlowLogGetsAFullWaitEveryHalfMinute) {
  Write({.logs = 1, .objects = 1, .batches = 1});
  broken_.silent = PackName(0);
  Consumer consumer = Group(1).front();
  int full_waits = 0;
  for (const MonotonicTime end = world_.sim.Now() + 80s; world_.sim.Now() < end; Pass(500ms)) {
    ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
    if (std::exchange(consumer.slowest, {}) >= 2s) ++full_waits;
  }
  EXPECT_EQ(full_waits, 3);
}

TEST_F(CatchUp, DamageInAPackFailsOnlyTheLogsOfItsMember) {
  Write({.objects = 1, .packed = false});
  unpacked_.begin()->second[500'000] ^= 1;
  Pack();
  Consumer consumer = Group(1).front();
  ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 3)).ok());
  EXPECT_EQ(consumer.errors.size(), 4U);
  EXPECT_EQ(consumer.targets.size(), 4U);
}

TEST_F(CatchUp, ADamagedBlockOfADiskFailsOnlyTheLogsInIt) {
  Write({.objects = 1});
  broken_.damaged_byte = 500'000;
  wal_.block_bytes = 16;
  LogReader reader(world_.sim.runtime(), world_.meta, wal_, compacted_, world_.homes, ReaderOptions());
  Consumer consumer = Group(1).front();
  for (int i = 0; i < 2; ++i) Check(consumer, *world_.sim.Run(reader.ReadMany(OpContext(), consumer.targets, kMiB)));
  EXPECT_EQ(consumer.errors.size(), 4U);
  EXPECT_EQ(consumer.targets.size(), 4U);
}

TEST_F(CatchUp, OldStagedRecordsAreReadWithoutTheBucket) {
  Write({.batches = 20, .packed = false});
  broken_.silent = PackName(0);
  std::vector<Consumer> group = Group(1);
  EXPECT_LT(Read(group), 100);
}

TEST_F(CatchUp, APendingGetOfAPackHidesNoStagedRecord) {
  Write({.objects = 1, .batches = 20, .packed = false});
  broken_.silent = PackName(0);
  reader_.Prefetch(LogId(0), PackMember{PackName(0), kMiB, 100}.Location(), 100);
  Pass(10ms);
  Consumer consumer = Group(1).front();
  ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
  EXPECT_EQ(consumer.bytes, 20'000);
}

TEST_F(CatchUp, AnEntryBeyondItsLogsLimitLeavesItsRoomToOtherLogs) {
  for (int log = 0; log < 6; ++log)
    Write({.first_log = log, .logs = 1, .objects = 11, .batches = 1, .batch_bytes = 200'000});
  Pass(1min);
  Consumer consumer = Group(1, 2 * kMiB).front();
  consumer.max_bytes = 8 * kMiB;
  ASSERT_TRUE(world_.sim.Run(Consume(&consumer, 1)).ok());
  EXPECT_EQ(consumer.bytes, 41 * 200'000);
}

TEST_F(CatchUp, LaggingReadersLeaveRoomForATail) {
  for (int log = 0; log < 20; ++log) Write({.first_log = log, .logs = 1, .objects = 100, .batches = 1});
  std::vector<Consumer> group = Group(20);
  wal_.backoff = 500ms;
  wal_.stuck_gets = 1'000'000;
  Pass(1min);
  Start(group);
  Write({.first_log = 20, .logs = 1, .objects = 1, .interval = 100ms, .batches = 1, .staged = false});
  EXPECT_EQ(wal_.in_flight, 64);
  Consumer tail = Group(21).back();
  ASSERT_TRUE(world_.sim.Run(Consume(&tail)).ok());
  EXPECT_LT(tail.slowest, 550ms);
  Finish(group);
}

}  // namespace
}  // namespace lakestream::catch_up_test
