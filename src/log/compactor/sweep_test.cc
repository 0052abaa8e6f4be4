// Sweeps: what they read, and that nothing in their runs can reach a compacted file unchecked.

#include "log/compactor/sweep.h"
#include "format/pack.h"

#include <gtest/gtest.h>

#include "format/collection_records.h"
#include "log/compactor/testing/compactor_world.h"

namespace lakestream::sweep_test {
namespace {

class SweepTest : public testing::Test {
 protected:
  static constexpr int kObjects = 30;

  SweepTest() {
    for (int log = 1; log <= 20; ++log) logs.emplace_back(log);
    for (int object = 0; object < kObjects; ++object) {
      const std::string name = "object-" + std::to_string(100 + object);
      std::vector<TestSection> sections;
      for (const LogId log : logs) {
        sections.push_back(
            {log, {{1, name + std::string(static_cast<std::size_t>(500 / log.value()), 'x') + log.ToString()}}});
      }
      for (const WalSection& section : world.PutObject(name, sections))
        world.Publish(section.log, world.RecordOf(section, name));
      EXPECT_TRUE(world.sim.RunFor(std::chrono::milliseconds(100)).ok());
    }
    world.Settle();
    for (const LogId log : logs) before[log] = world.Entries(log);
  }

  CompactorProcess& Add(std::int64_t root_bytes) {
    CompactorOptions options = EagerOptions();
    options.sort = {.unsorted_logs = 0, .run_bytes = 8000, .scratch_bytes = 20'000, .root_bytes = root_bytes};
    return world.AddProcess(options);
  }
  Status Step(Sweep& sweep) {
    return world.sim.Run(sweep.Step(OpContext(), [](const CompactionOutcome&) {}, &totals));
  }
  std::vector<std::string> Runs() {
    std::vector<std::string> keys = world.Files();
    std::erase_if(keys, [](const std::string& key) { return !IsCollectionProbeName(key); });
    return keys;
  }
  void ExpectCompacted() {
    for (const LogId log : logs) {
      EXPECT_EQ(world.Entries(log), before[log]);
      EXPECT_EQ(world.Index(log).find('R'), std::string::npos) << world.Index(log);
    }
    EXPECT_EQ(Runs(), std::vector<std::string>());
  }

  CompactorWorld world;
  std::vector<LogId> logs;
  std::map<LogId, std::vector<std::string>> before;
  CompactionTotals totals;
};

TEST_F(SweepTest, EachObjectIsFetchedOnce) {
  Sweep sweep(*Add(1 << 20).compactor, {logs});
  while (!sweep.done()) ASSERT_TRUE(Step(sweep).ok());
  EXPECT_EQ(totals.gets, kObjects);
  ExpectCompacted();
}

TEST_F(SweepTest, EachIndexRecordIsTransferredTwice) {
  std::vector<std::string> keys;
  for (const LogId log : logs) {
    const std::vector<MetadataRecord> records = world.IndexRecords(log);
    // The passes for the last record begin at the one before it.
    for (std::size_t i = 0; i + 2 < records.size(); ++i) keys.push_back(records[i].key);
  }
  CompactorProcess& process = Add(1 << 20);
  Sweep sweep(*process.compactor, {logs});
  while (!sweep.done()) ASSERT_TRUE(Step(sweep).ok());
  ExpectCompacted();
  for (const std::string& key : keys) ASSERT_EQ(process.meta.transfers[key], 2) << key;
  EXPECT_EQ(world.Count("/lakestream/compaction-claim/"), 0U);
}

TEST_F(SweepTest, LogsAreRepackedInTheOrderOfTheirIds) {
  for (const int heavy : {7, 15})
    world.Append(LogId(heavy), "heavy-" + std::to_string(heavy), {{1, std::string(30'000, 'h')}});
  world.Settle();
  std::vector<LogId> order;
  const CompactionObserver note = [&order](const CompactionOutcome& outcome) {
    if (outcome.kind == CompactionOutcome::Kind::kCompacted && outcome.range.start == Offset(0)) {
      order.push_back(outcome.log);
    }
  };
  Sweep sweep(*Add(1 << 20).compactor, {std::vector(logs.rbegin(), logs.rend())});
  while (!sweep.done()) ASSERT_TRUE(world.sim.Run(sweep.Step(OpContext(), note, &totals)).ok());
  EXPECT_EQ(order, logs);
}

TEST_F(SweepTest, RecordsThatSettleMeanwhileGetNoFilesOfTheirOwn) {
  const LogId busy(21);
  for (int i = 0; i < 900; ++i) {
    world.Append(busy, "busy-" + std::to_string(i), {{1, "entry"}});
    ASSERT_TRUE(world.sim.RunFor(std::chrono::milliseconds(100)).ok());
  }
  CompactorProcess& process = world.AddProcess();
  process.compacted_faults.Always(ObjectOp::kPut, "", Fault::Delay(std::chrono::milliseconds(200)));
  Sweep sweep(*process.compactor, {{busy}});
  while (!sweep.done()) ASSERT_TRUE(Step(sweep).ok());
  EXPECT_EQ(totals.compacted, 1);
}

TEST_F(SweepTest, TheUnwantedStartOfAPackIsNotFetched) {
  const std::vector<LogId> packed = {LogId(31), LogId(32), LogId(33)};
  std::vector<TestSection> entries;
  for (const LogId log : packed) entries.push_back({log, {{1, "entry"}}});
  const std::vector<WalSection> sections = world.PutObject("member", entries);
  const Buffer object = *world.sim.Run(world.memory_objects.Get(OpContext(), "member", ByteRange()));
  // A decoder that saw these bytes would stop at them.
  BufferChain pack(Buffer(std::string(100'000, '?')));
  const PackMember member{"shared" + std::string(kPackSuffix), pack.size() + kPackFrameBytes, object.size()};
  pack.Append(FramePackMember(BufferChain(object)));
  ASSERT_TRUE(world.sim.Run(world.memory_objects.Put(OpContext(), member.pack, pack, PutMode{})).ok());
  for (const WalSection& section : sections) world.Publish(section.log, world.RecordOf(section, member.Location()));
  world.Settle();
  Sweep sweep(*Add(1 << 20).compactor, {packed});
  while (!sweep.done()) ASSERT_TRUE(Step(sweep).ok());
  EXPECT_EQ(totals.gets, 1);
  EXPECT_EQ(totals.compacted, 3);
}

TEST_F(SweepTest, CopiesOfAnEntryAreNotExpandedInTheSort) {
  // Each section is smaller than the object, but together they are ten times its size.
  constexpr std::int32_t kObjectBytes = 20'000;
  std::vector<WalSection> sections;
  for (const LogId log : logs) sections.push_back({log, std::vector(100, WalEntry{0, 100, 1})});
  sections.back().entries = {WalEntry{100, kObjectBytes - 100, 1}};
  world.PutRaw("copies", sections, std::string(kObjectBytes, 'c'));
  for (const WalSection& section : sections) world.Publish(section.log, world.RecordOf(section, "copies"));
  world.Settle();
  for (const LogId log : logs) before[log] = world.Entries(log);
  CompactorOptions options = EagerOptions();
  options.sort = {.unsorted_logs = 0, .run_bytes = 8000, .scratch_bytes = 1 << 20, .root_bytes = 0};
  Sweep sweep(*world.AddProcess(options).compactor, {logs});
  while (!sweep.done()) ASSERT_TRUE(Step(sweep).ok());
  EXPECT_GT(totals.scratch_bytes, 0);
  EXPECT_LT(totals.scratch_bytes, 9 * kObjectBytes);
  ExpectCompacted();
}

TEST_F(SweepTest, RunsThatAreLostOrChangedCostOnlyRequests) {
  Sweep sweep(*Add(1 << 20).compactor, {logs});
  while (totals.compacted == 0) ASSERT_TRUE(Step(sweep).ok());
  const std::vector<std::string> runs = Runs();
  ASSERT_GT(runs.size(), 4U);
  for (std::size_t i = 0; i < runs.size(); ++i) {
    std::string bytes(world.sim.Run(world.compacted.Get(OpContext(), runs[i], ByteRange()))->text());
    std::ranges::replace(bytes, 'x', 'y');
    ASSERT_TRUE(world.sim.Run(world.compacted.Delete(OpContext(), {runs[i]})).ok());
    if (i % 2 == 0) continue;
    ASSERT_TRUE(
        world.sim.Run(world.compacted.Put(OpContext(), runs[i], BufferChain(Buffer::CopyOf(bytes)), PutMode::kCreate))
            .ok());
  }
  while (!sweep.done()) ASSERT_TRUE(Step(sweep).ok());
  EXPECT_GT(totals.gets, kObjects);
  ExpectCompacted();
}

TEST_F(SweepTest, WithoutRunsInTheRootAWindowFitsScratchSpace) {
  Compactor& compactor = *Add(0).compactor;
  int sweeps = 0;
  for (bool more = true; more; ++sweeps) {
    totals.scratch_bytes = 0;
    Sweep sweep(compactor, {logs});
    while (!sweep.done()) {
      ASSERT_TRUE(Step(sweep).ok());
      ASSERT_EQ(Runs(), std::vector<std::string>());
    }
    EXPECT_LT(totals.scratch_bytes, 35'000);
    more = sweep.truncated();
  }
  EXPECT_GT(sweeps, 2);
  EXPECT_EQ(totals.gets, kObjects);
  ExpectCompacted();
}

}  // namespace
}  // namespace lakestream::sweep_test
