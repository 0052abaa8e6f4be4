// Every healthy log is repacked in time and into few files, whatever happens to the others.

#include "log/fields/log_fields.h"
#include "log/holds/holds.h"
#include "log/key_ranges.h"
#include "log/trim/soft_trim.h"
#include "log/upkeep/rounds.h"
#include "log/upkeep/testing/maintenance_world.h"
#include "meta/iterators.h"
#include "objstore/wrap/fault_object_store.h"

namespace lakestream::maintenance_test {
namespace {

class SweepProgress : public MaintenanceTest {
 protected:
  static constexpr std::int64_t kWindowBytes = 1 << 20;

  SweepProgress() {
    SetLogSink(LogLevel::kWarning, [this](LogLevel, std::string_view line) { warnings.append(line).append("\n"); });
  }
  ~SweepProgress() override {
    SetLogSink(LogLevel::kError, [](LogLevel, std::string_view) {});
  }

  void RepackNow() {
    Wait(2min);
    Process& process = Start();
    Wait(1min);
    process.stop.request_stop();
    Wait(1min);
  }
  /// Passes are rare, so that days take little CPU time.
  Process& StartSweeping() {
    compaction = CompactorOptions();
    compaction.plan.defer_shared = true;
    compaction.sort.scratch_bytes = kWindowBytes;
    return Start(UpkeepOptions{10min, 6h, 6h});
  }

  std::vector<MetadataRecord> Index(LogId log) {
    auto records = IterateRecords(meta, OpContext(), IndexRangeOf(log));
    return *sim.Run(records.Collect());
  }
  void ExpectPromisesKept(const std::vector<LogId>& logs, int max_ranges) {
    const std::int64_t oldest_allowed_ms = ToMillis(sim.runtime().clock.Wall() - 20h - 30min);
    for (const LogId log : logs) {
      int ranges = 0;
      for (const MetadataRecord& record : Index(log)) {
        const bool repacked = StoredIndex::Decode(record)->index.file_type == FileType::kParquet;
        ASSERT_TRUE(repacked || record.created_ms > oldest_allowed_ms) << record.key << " is overdue";
        ranges += repacked ? 1 : 0;
      }
      ASSERT_LE(ranges, max_ranges) << "log " << log.value();
    }
  }
  void WriteSteadily(int hours, int max_ranges) {
    for (int i = 0; i < 2 * hours && !HasFailure(); ++i) {
      Append(steady, payload);
      Wait(30min);
      if (i % 2 == 1) ExpectPromisesKept(steady, max_ranges);
    }
  }
  /// Has a file, and three windows of waiting records.
  LogId LargeLog() {
    const std::vector<LogId> large = Create("large", 1);
    Append(large);
    RepackNow();
    for (int i = 0; i < 12; ++i) {
      Append(large, std::string(kWindowBytes / 4, 'x'));
      Wait(1s);
    }
    return large.front();
  }

  const std::vector<LogId> steady = Create("steady", 20);
  const std::string payload = std::string(200, 'x');
  std::string warnings;
};

TEST_F(SweepProgress, DailyPartitionsCauseOneSweepADay) {
  const std::vector<LogId> daily = Create("daily", 12);
  StartSweeping();
  for (std::size_t i = 0; i < 36 && !HasFailure(); ++i) {
    std::vector<LogId> logs = steady;
    logs.push_back(daily[i % daily.size()]);
    Append(logs, payload);
    WriteSteadily(2, 3);
    ExpectPromisesKept(daily, 3);
  }
  EXPECT_EQ(warnings, "");
}

TEST_F(SweepProgress, PartitionsThatAreWrittenEveryFewHoursGetOneFilePerSweep) {
  Append(steady, payload);
  Wait(30min);
  StartSweeping();
  for (int i = 0; i < 15; ++i) {
    Append(steady, payload);
    Wait(3h);
    ExpectPromisesKept(steady, 2);
  }
}

TEST_F(SweepProgress, CompactionByKeyWaitsForASweepOfItsLogs) {
  struct Counter final : LogCleaner {
    explicit Counter(int& counted) : visits(counted) {}
    Task<Result<CleaningOutcome>> Visit(OpContext, LogId, model::CleaningRules, CleaningConsent) override {
      ++visits;
      co_return CleaningOutcome();
    }
    Task<Status> Stop(OpContext) override { co_return OkStatus(); }
    int& visits;
  };
  const std::vector<LogId> keyed = Create("keyed", 4,
                                          {{"lakestream.binding", "kafka"},
                                           {"cleanup.policy", "compact"},
                                           {"lakestream.cleaning", "true"},
                                           {"segment.ms", "1200000"}});
  std::vector<LogId> all = steady;
  all.insert(all.end(), keyed.begin(), keyed.end());
  for (int i = 0; i < 40; ++i) Append(all, std::string(30'000, 'x'));
  Wait(5min);
  int visits = 0;
  cleaner = std::make_unique<Counter>(visits);
  compaction = CompactorOptions();
  compaction.plan.defer_shared = true;
  compaction.plan.idle_close = 5h;
  Process& process = Start();
  Wait(54min);
  EXPECT_EQ(visits, 0);
  Wait(2min);
  EXPECT_GE(visits, 4);
  EXPECT_EQ(process.jobs->stats().compaction.totals.compacted, 4);
}

TEST_F(SweepProgress, FullRangesAreSweptAlthoughTheirFirstAndLastRecordsShareNoObject) {
  const std::vector<LogId> busy = Create("busy", 8);
  const std::string batch(10'000, 'x');
  for (const LogId log : busy) Append({log}, batch);
  for (int i = 0; i < 20; ++i) Append(busy, batch);
  for (const LogId log : busy) Append({log}, batch);
  Wait(2min);
  compaction = CompactorOptions();
  compaction.plan.defer_shared = true;
  compaction.plan.target_bytes = 150'000;
  Process& process = Start();
  Wait(30s);
  EXPECT_EQ(process.jobs->stats().compaction.totals.compacted, 8);
}

TEST_F(SweepProgress, ALastRecordAfterALongPauseDoesNotWaitForTenMore) {
  Append(steady, payload);
  Wait(30h);
  Append(steady, payload);
  StartSweeping();
  Wait(21h);
  ExpectPromisesKept(steady, 2);
}

TEST_F(SweepProgress, AHeldLogDelaysNoOtherAndIsReportedUntilItsRelease) {
  const LogId held = LargeLog();
  ASSERT_TRUE(sim.Run(AddHold(sim.runtime(), meta, OpContext(), "audit", "an audit")).ok());
  ASSERT_TRUE(sim.Run(SoftTrim(writer_node.runtime(), meta, leases, OpContext(), held, Offset(2))).ok());
  StartSweeping();
  WriteSteadily(24, 1);
  EXPECT_NE(warnings.find("a hold keeps"), std::string::npos) << warnings;
  EXPECT_NE(warnings.find("large"), std::string::npos);
  ASSERT_TRUE(sim.Run(ReleaseHold(meta, OpContext(), "audit")).ok());
  WriteSteadily(1, 1);
  ExpectPromisesKept({held}, 2);
  EXPECT_EQ(processes.back().Reasons("compaction"), "");
}

TEST_F(SweepProgress, ADamagedLogDelaysNoOtherAndCausesFewSweeps) {
  const LogId damaged = LargeLog();
  const std::string key = Index(damaged)[2].key;
  ASSERT_TRUE(sim.Run(meta.Put(OpContext(), Partition::OfLog(damaged), key, Buffer::CopyOf("?"), WriteGuard())).ok());
  StartSweeping();
  WriteSteadily(30, 2);
  EXPECT_TRUE(processes.back().Reasons("compaction").starts_with("damaged: "));
  EXPECT_NE(processes.back().Reasons("compaction").find("large"), std::string::npos);
}

TEST_F(SweepProgress, ARecordThatFailsABatchedReadHidesNoOtherLog) {
  const LogId damaged = Create("damaged", 1).front();
  Append(steady, payload);
  StartSweeping().meta.damaged_key = TrimMarkerKey(damaged);
  Wait(2h);
  EXPECT_EQ(CountCompacted(steady), steady.size());
  EXPECT_TRUE(processes.back().Reasons("compaction").starts_with("damaged: "));
}

TEST_F(SweepProgress, LogsWithTheFilesOfAnotherProgramAreSwept) {
  for (int i = 0; i < 3; ++i) Append(steady, payload);
  RepackNow();
  for (const LogId log : steady) {
    ASSERT_TRUE(sim.Run(meta.Delete(OpContext(), Partition::OfLog(log), CompactionRecordKey(log), WriteGuard())).ok());
  }
  StartSweeping();
  WriteSteadily(22, 3);
}

TEST_F(MaintenanceTest, CompactNowDoesNotFollowTheRecordsThatSettleMeanwhile) {
  const std::vector<LogId> logs = Create("busy", 2);
  const MonotonicTime end = sim.Now() + 90s;
  while (sim.Now() < end) {
    Append(logs);
    Wait(200ms);
  }
  Runtime& runtime = writer_node.runtime();
  FaultPlan faults(runtime);
  faults.Always(ObjectOp::kPut, "", Fault::Delay(1s));
  FaultObjectStore slow(runtime, compacted, faults);
  CatalogHomes homes(meta);
  MemoryScratchSpace scratch;
  Compactor compactor(CompactorParts{runtime, meta, meta, wal, slow, leases, homes, scratch}, compaction);
  CompactionRound round;
  const CompactionTold ignore = [](const NamedLog&, const CompactionOutcome&) {};
  LogGroups groups(catalog, {*StreamIdentifier::Parse("busy")}, [](const Status&) {});
  EXPECT_TRUE(sim.Run(CompactAll(compactor, OpContext(), std::move(groups), true, ignore, round)).ok());
  EXPECT_TRUE(sim.Run(compactor.Stop(OpContext())).ok());
  EXPECT_EQ(round.files, 2);
  EXPECT_FALSE(round.more);
}

}  // namespace
}  // namespace lakestream::maintenance_test
