// How soon maintenance frees space under a short grace period, with default settings, in virtual time.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdio>
#include <stop_token>

#include "base/logging.h"
#include "log/catalog/catalog_homes.h"
#include "log/deployment/record_store.h"
#include "log/deployment/short_grace.h"
#include "log/upkeep/maintenance.h"
#include "log/upkeep/membership.h"
#include "log/upkeep/wal_survey.h"
#include "log/writer/testing/append.h"
#include "meta/memory/memory_metadata_store.h"
#include "objstore/memory/memory_object_store.h"
#include "runtime/sim/sim_runtime.h"
#include "runtime/when_all.h"

namespace lakestream::short_grace_test {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t kBulkBytes = 100'000;

class ShortGraceTest : public testing::Test {
 protected:
  struct Usage {
    std::size_t objects = 0;
    std::uint64_t bytes = 0;
  };

  ShortGraceTest() {
    SetLogSink(LogLevel::kError, [](LogLevel, std::string_view) {});
    local.metadata_url = "lmdb:///meta";
    leases.Start();
    writer->Start();
  }
  ~ShortGraceTest() override { node.Kill(); }

  void Start(std::optional<std::int64_t> short_grace_ms = kDefaultShortGraceMs) {
    DeploymentRecord record;
    record.deployment_id = "3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b";
    record.short_grace_ms = short_grace_ms;
    ASSERT_TRUE(*sim.Run(SwapDeploymentRecord(meta, OpContext(), record, std::nullopt)));
    on_disk.plan.small_range_cost = model::kSmallRangeCostOnDisk;
    on_disk.plan.settle_time = 0s;
    RetainerOptions retaining;
    retaining.settle_time = 0s;
    CollectorOptions collecting;
    collecting.allow_short_grace = true;
    const CompactorParts compactor{runtime, meta, meta, wal, compacted, leases, homes, scratch};
    const RetainerParts retainer{runtime, meta, wal, compacted, leases, homes};
    const CollectorParts collector{runtime, meta, wal, compacted, catalog};
    jobs.emplace(
        MaintenanceParts{runtime, meta, meta, catalog, std::make_unique<Compactor>(compactor, ForMaintenance(on_disk)),
                         std::make_unique<Retainer>(retainer, retaining),
                         std::make_unique<Collector>(collector, ForMaintenance(collecting, UpkeepOptions())), 24h,
                         &wal},
        UpkeepOptions());
    node.Spawn(Run());
  }
  Task<void> Run() { EXPECT_TRUE((co_await jobs->Run(OpContext())).ok()); }
  Task<void> RunPeer() { EXPECT_TRUE((co_await peer.Run(OpContext())).ok()); }

  std::vector<LogId> Create(const std::string& name, int partitions,
                            const std::map<std::string, std::string>& properties = {}) {
    return sim.Run(catalog.CreateStream(OpContext(), *StreamIdentifier::Parse(name), partitions, properties))->logs;
  }
  /// One WAL object with a small entry of each of `logs`, and a large, incompressible one of `bulk`.
  void Append(const std::vector<LogId>& logs, std::optional<LogId> bulk = std::nullopt) {
    std::vector<Task<Result<LogEntryHeader>>> appends;
    appends.reserve(logs.size() + 1);
    for (const LogId log : logs) {
      appends.push_back(AppendEntry(*writer, OpContext(), AppendRequest{log, 1, Buffer::CopyOf("entry")}));
    }
    if (bulk) {
      std::string noise(kBulkBytes, 0);
      for (char& byte : noise) byte = static_cast<char>(runtime.random.Below(256));
      appends.push_back(AppendEntry(*writer, OpContext(), AppendRequest{*bulk, 1, Buffer(std::move(noise))}));
    }
    const auto appended = sim.Run(WhenAll(sim.runtime(), std::move(appends)));
    for (const Result<LogEntryHeader>& one : *appended) ASSERT_TRUE(one.ok()) << one.status().ToString();
  }
  void Drop(const std::string& name) {
    const auto dropped = sim.Run(catalog.DropStream(OpContext(), *StreamIdentifier::Parse(name)));
    ASSERT_TRUE(dropped.ok()) << dropped.status().ToString();
  }
  void Wait(Duration time) { ASSERT_TRUE(sim.RunFor(time).ok()); }
  Usage UsageOf(ObjectStore& store) {
    Usage usage;
    const Result<ListPage> page = sim.Run(store.List(OpContext(), "", "", 10'000));
    usage.objects = page->objects.size();
    for (const ObjectInfo& info : page->objects) usage.bytes += info.size;
    return usage;
  }
  std::uint64_t StoredBytes() { return UsageOf(wal).bytes + UsageOf(compacted).bytes; }
  Result<DeploymentRecord> Set(Duration period, bool force) {
    return sim.Run(SetGrace(runtime, meta, OpContext(), local, period, force));
  }

  SimScheduler sim{1, SimLimits{100'000'000, 1000h}};
  SimNode& node = sim.AddNode("process");
  Runtime& runtime = node.runtime();
  DeploymentOptions local;
  CompactorOptions on_disk;
  MemoryMetadataStore meta{runtime};
  MemoryObjectStore wal{runtime};
  MemoryObjectStore compacted{runtime};
  MemoryScratchSpace scratch;
  CatalogHomes homes{meta};
  CatalogStore catalog{runtime, meta};
  LeaseKeeper leases{runtime, meta, WriterOptions()};
  std::unique_ptr<LogWriter> writer = std::move(*LogWriter::Open(runtime, meta, wal, leases, WriterOptions()));
  std::optional<Maintenance> jobs;
  Membership peer{runtime, meta, meta, UpkeepOptions().compact_every, UpkeepOptions().retain_every};
};

TEST_F(ShortGraceTest, DeletedStreamIsFreedFromObjectsThatItShares) {
  Start();
  const std::vector<LogId> stay = Create("stay", 3);
  const LogId bulk = Create("bulk", 1).front();
  Append({bulk, stay[0], stay[1], stay[2]});
  for (int i = 0; i < 10; ++i) Append(stay, bulk);
  ASSERT_LE(UsageOf(wal).objects, 13U) << "the objects must be shared";
  Wait(20min);
  ASSERT_GT(StoredBytes(), 10 * kBulkBytes);
  Drop("bulk");
  Wait(3min);
  EXPECT_EQ(UsageOf(wal).objects, 0U);
  EXPECT_LT(StoredBytes(), kBulkBytes);
  EXPECT_GT(UsageOf(compacted).objects, 0U);
}

TEST_F(ShortGraceTest, SpaceIsFreedInTheShareOfAMemberThatMakesNoSurvey) {
  node.Spawn(RunPeer());
  Start();
  const std::vector<LogId> stay = Create("stay", 16);
  const LogId bulk = Create("bulk", 1).front();
  for (int i = 0; i < 5; ++i) Append(stay, bulk);
  Wait(1min);
  const LogShare of_peer = peer.CompactionShare();
  const auto in_its_share = std::ranges::count_if(stay, [&](LogId log) { return of_peer.Contains(log); });
  ASSERT_GT(in_its_share, 0);
  ASSERT_LT(in_its_share, 16);
  Drop("bulk");
  Wait(3min);
  EXPECT_EQ(UsageOf(wal).objects, 0U);
}

TEST_F(ShortGraceTest, StorageLevelsOffAtTheRetentionPlusFiveMinutes) {
  Start();
  const std::vector<LogId> stay = Create("stay", 2);
  const LogId bulk = Create("bulk", 1, {{"retention.ms", "60000"}}).front();
  std::uint64_t peak = 0;
  for (int step = 0; step < 180; ++step) {
    Append(stay, bulk);
    Wait(10s);
    peak = std::max(peak, StoredBytes());
  }
  // One minute of retention and five more, at six entries a minute, and 1 MiB for each of the other logs.
  EXPECT_LT(peak, kBulkBytes * 6 * 6 + (2 << 20));
  Wait(6min);
  // The last index record is kept, and each of the other logs may keep 1 MiB until its ordinary turn.
  EXPECT_LT(StoredBytes(), 3 * kBulkBytes + (2 << 20));
  Wait(70min);
  EXPECT_LT(StoredBytes(), 3 * kBulkBytes);
}

class SizeLimitTest : public ShortGraceTest, public testing::WithParamInterface<int> {};

// A 16th of 1 GiB at 20 MiB/s.
TEST_P(SizeLimitTest, StorageStaysBelowTwiceTheLimitAndNothingIsRepackedUntilAppendsEnd) {
  constexpr std::int64_t kLimit = 64 << 20;
  on_disk.plan.target_bytes /= 16;
  on_disk.plan.decent_bytes /= 16;
  on_disk.plan.defer_shared = true;
  Start();
  const std::vector<LogId> logs =
      Create("bulk", GetParam(), {{"retention.bytes", std::to_string(kLimit / GetParam())}});
  const Buffer payload(std::string((20 << 20) / 16 / logs.size(), 'x'));
  std::uint64_t peak = 0;
  for (int second = 0; second < 300; ++second) {
    const MonotonicTime next = runtime.Now() + 1s;
    std::vector<Task<Result<LogEntryHeader>>> appends;
    for (const LogId log : logs) appends.push_back(AppendEntry(*writer, OpContext(), AppendRequest{log, 1, payload}));
    ASSERT_TRUE(sim.Run(WhenAll(sim.runtime(), std::move(appends)))->back().ok());
    Wait(next - runtime.Now());
    peak = std::max(peak, StoredBytes());
  }
  std::printf("stored bytes per retained byte: %.2f\n", static_cast<double>(peak) / kLimit);
  EXPECT_LT(peak, 2U * kLimit);
  EXPECT_EQ(jobs->stats().compaction.files, 0);
  Wait(12min);
  EXPECT_GT(jobs->stats().compaction.totals.payload_bytes, kLimit * 9 / 10);
}

INSTANTIATE_TEST_SUITE_P(Partitions, SizeLimitTest, testing::Values(1, 8));

TEST_F(ShortGraceTest, SlowLogsAreNotCompactedEarlyForDataThatTheyDoNotShare) {
  Start();
  const std::vector<LogId> slow = Create("slow", 20);
  const LogId brief = Create("brief", 1, {{"retention.ms", "1000"}}).front();
  for (int step = 0; step < 60; ++step) {
    Append(slow);
    Wait(15s);
    Append({brief});
    Wait(15s);
  }
  EXPECT_EQ(UsageOf(compacted).objects, 0U);
  EXPECT_LT(UsageOf(wal).objects, 60U + 10U);
}

TEST_F(ShortGraceTest, AFewDeadBytesCauseNoFilesWhileOtherLogsAreRepackedForMany) {
  on_disk.plan.defer_shared = true;
  Start();
  std::vector<LogId> quiet = Create("quiet", 30);
  quiet.push_back(Create("brief", 1, {{"retention.ms", "1000"}}).front());
  const std::vector<LogId> neighbor = Create("neighbor", 1);
  const LogId bulk = Create("bulk", 1, {{"retention.ms", "1000"}}).front();
  for (int step = 0; step < 60; ++step) {
    Append(quiet);
    Append(neighbor, bulk);
    Wait(30s);
  }
  const Result<ListPage> files = sim.Run(compacted.List(OpContext(), "", "", 10'000));
  for (const ObjectInfo& file : files->objects) ASSERT_EQ(file.key.find("quiet"), std::string::npos) << file.key;
  // Seven, and two for each of the 6 MB.
  EXPECT_LE(jobs->stats().compaction.files, 7 + 12);
  EXPECT_LT(UsageOf(wal).bytes, 2U << 20);
}

TEST_F(ShortGraceTest, TheLastLogThatKeepsAnObjectIsChargedAllOfItsDeadBytes) {
  const std::vector<LogId> logs = Create("stay", 3);
  const LogId bulk = Create("bulk", 1).front();
  Append({bulk, logs[0], logs[1], logs[2]});
  Append({logs[0]}, bulk);
  Append({logs[0], logs[1]}, bulk);
  Drop("bulk");
  Wait(1min);
  const auto due_at_price = [&](std::int64_t bytes) {
    WalSurvey survey(runtime, meta, wal, 64 * bytes);
    return sim.Run(survey.Run(OpContext(), ToMillis(runtime.clock.Wall())))->size();
  };
  EXPECT_EQ(due_at_price(160'000), 0U);
  EXPECT_EQ(due_at_price(140'000), 1U);
  EXPECT_EQ(due_at_price(90'000), 2U);
}

TEST_F(ShortGraceTest, TooManyReferencedObjectsMakeTheirLogsDue) {
  const std::vector<LogId> logs = Create("many", 3);
  for (int i = 0; i < 20; ++i) {
    Append({logs[0]});
    Append({logs[1]});
  }
  Append({logs[2]});
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  WalSurvey roomy(runtime, meta, wal, 1 << 20, 41);
  EXPECT_TRUE(sim.Run(roomy.Run(OpContext(), now_ms))->empty());
  WalSurvey crowded(runtime, meta, wal, 1 << 20, 40);
  const std::map<LogId, std::int64_t> due = *sim.Run(crowded.Run(OpContext(), now_ms));
  EXPECT_EQ(due.size(), 2U);
  EXPECT_FALSE(due.contains(logs[2]));
}

TEST_F(ShortGraceTest, ShorterPeriodTakesEffectAfterTheOldOne) {
  Start(std::nullopt);
  ASSERT_TRUE(Set(30s, false).ok());
  Wait(22h);
  Append({}, Create("bulk", 1).front());
  Drop("bulk");
  Wait(119min);
  EXPECT_GT(StoredBytes(), kBulkBytes);
  Wait(3min);
  EXPECT_EQ(StoredBytes(), 0U);
}

TEST_F(ShortGraceTest, RunningMaintenanceFollowsAForcedPeriodAndItsRemoval) {
  Start(std::nullopt);
  Append({}, Create("bulk", 1).front());
  Drop("bulk");
  Wait(1h);
  ASSERT_GT(StoredBytes(), kBulkBytes);
  ASSERT_TRUE(Set(30s, true).ok());
  Wait(70s);
  EXPECT_EQ(StoredBytes(), 0U);

  EXPECT_FALSE(Set(24h, false)->short_grace_ms);
  Append({}, Create("other", 1).front());
  Drop("other");
  Wait(1h);
  EXPECT_GT(StoredBytes(), kBulkBytes);
}

TEST_F(ShortGraceTest, UnsafePeriodsAndDeploymentsAreRefused) {
  Start(std::nullopt);
  EXPECT_EQ(Set(29s, true).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Set(25h, true).status().code(), StatusCode::kInvalidArgument);
  local.explicit_grace = true;
  EXPECT_EQ(Set(30s, true).status().code(), StatusCode::kPreconditionFailed);
  local.explicit_grace = false;
  local.metadata_url = "oxia://localhost:6648/default";
  EXPECT_EQ(Set(30s, true).status().code(), StatusCode::kPreconditionFailed);
}

TEST(ShortGraceRecord, AppliesOnlyWhileBothRootsAreLocal) {
  DeploymentRecord record;
  record.deployment_id = "3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b";
  record.short_grace_ms = 30'000;
  record.short_grace_from_ms = 1000;
  const std::string text = *EncodeDeploymentRecord(record);
  EXPECT_NE(text.find(R"("grace_ms":86400000,)"), std::string::npos);
  EXPECT_TRUE(text.ends_with(R"("short_grace_ms":30000,"short_grace_from_ms":1000})")) << text;
  EXPECT_EQ(*DecodeDeploymentRecord(text), record);
  EXPECT_EQ(GraceMsAt(record, 999), 86'400'000);
  EXPECT_EQ(GraceMsAt(record, 1000), 30'000);
  record.compacted_root = "s3://bucket/compacted";
  EXPECT_EQ(GraceMsAt(record, 1000), 86'400'000);
  record.short_grace_ms = 29'999;
  EXPECT_FALSE(EncodeDeploymentRecord(record).ok());
}

}  // namespace
}  // namespace lakestream::short_grace_test
