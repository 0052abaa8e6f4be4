// Background maintenance in virtual time, on a metadata store with four shards.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <stop_token>

#include "base/logging.h"
#include "base/try.h"
#include "format/catalog_records.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/catalog/catalog_homes.h"
#include "log/compactor/fail_fast_store.h"
#include "log/deployment/epoch_guard.h"
#include "log/upkeep/maintenance.h"
#include "log/writer/testing/append.h"
#include "meta/memory/memory_metadata_store.h"
#include "objstore/memory/memory_object_store.h"
#include "runtime/sim/sim_runtime.h"
#include "runtime/when_all.h"

namespace lakestream::maintenance_test {

using namespace std::chrono_literals;
using Properties = std::map<std::string, std::string>;

/// Counts the records that are read. Can lose all hints, and make reads of one shard hang.
class ObservedStore final : public ForwardingMetadataStore {
 public:
  ObservedStore(Runtime& runtime, MetadataStore& inner) : ForwardingMetadataStore(inner), runtime_(runtime) {}

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override {
    for (const ReadRequest& request : requests) {
      if (request.key == damaged_key) co_return Corrupt("the store cannot read a record");
      while (failed_shard == ShardIdOf(request.partition)) LS_CO_TRY(co_await SleepFor(runtime_, context, 1s));
    }
    ++calls;
    records += static_cast<std::int64_t>(requests.size());
    const bool slow = slow_default && !requests.empty() && requests.front().key == kBrokerConfigsKey;
    Result<std::vector<ReadAnswer>> answers = co_await inner().Read(context, std::move(requests));
    if (slow) {
      slow_default = false;
      LS_CO_TRY(co_await SleepFor(runtime_, context, 3s));
    }
    co_return answers;
  }
  Task<Result<ScanPage>> Scan(OpContext context, KeyRange range, std::string cursor, int limit) override {
    while (failed_shard && (!range.partition || failed_shard == ShardIdOf(*range.partition))) {
      LS_CO_TRY(co_await SleepFor(runtime_, context, 1s));
    }
    Result<ScanPage> page = co_await inner().Scan(std::move(context), std::move(range), std::move(cursor), limit);
    ++calls;
    if (page.ok()) records += std::max<std::int64_t>(1, static_cast<std::int64_t>(page->records.size()));
    co_return page;
  }
  std::uint64_t ChangeHint(const Partition& partition) override { return hints ? inner().ChangeHint(partition) : 0; }

  std::int64_t calls = 0;
  std::int64_t records = 0;
  std::optional<ShardId> failed_shard;
  std::optional<std::string> damaged_key;
  bool hints = true;
  bool slow_default = false;  ///< delays the next response with the default retention

 private:
  Runtime& runtime_;
};

/// As with expired credentials, but only for changes.
class DeniableStore final : public ForwardingObjectStore {
 public:
  using ForwardingObjectStore::ForwardingObjectStore;

  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override {
    LS_CO_TRY(denial);
    co_return co_await inner().Put(std::move(context), std::move(key), std::move(bytes), mode);
  }
  Task<Result<std::unique_ptr<ObjectUpload>>> StartUpload(OpContext context, std::string key, PutMode mode) override {
    LS_CO_TRY(denial);
    co_return co_await inner().StartUpload(std::move(context), std::move(key), mode);
  }
  Task<Status> Delete(OpContext context, std::vector<std::string> keys) override {
    LS_CO_TRY(denial);
    co_return co_await inner().Delete(std::move(context), std::move(keys));
  }

  Status denial;
};

inline DeploymentRecord TestDeployment() {
  DeploymentRecord record;
  record.deployment_id = "3f2b8f5e-1c2d-4e3f-8a9b-0c1d2e3f4a5b";
  return record;
}

inline CatalogOptions Remembering(CatalogHomes& homes) {
  CatalogOptions options;
  options.on_loaded = [&homes](const StreamMetadata& stream) { homes.Remember(stream); };
  return options;
}

struct Process {
  Process(SimNode& n, MemoryMetadataStore& shared, MemoryObjectStore& wal_objects, MemoryObjectStore& compacted_objects,
          const UpkeepOptions& options, const CompactorOptions& compaction, const CollectorOptions& collection,
          std::unique_ptr<LogCleaner> cleaner)
      : node(n), client(runtime, shared.backend()), wal(runtime, wal_objects), files(runtime, compacted_objects) {
    leases.Start();
    const CompactorParts compacting{runtime, meta, sessions, wal, compacted, leases, homes, scratch};
    const RetainerParts retaining{runtime, fail_fast, wal, compacted, leases, homes};
    const CollectorParts collecting{runtime, meta, wal, compacted, catalog};
    jobs.emplace(MaintenanceParts{runtime,
                                  meta,
                                  sessions,
                                  catalog,
                                  std::make_unique<Compactor>(compacting, ForMaintenance(compaction)),
                                  std::make_unique<Retainer>(retaining, RetainerOptions()),
                                  std::make_unique<Collector>(collecting, ForMaintenance(collection, options)),
                                  24h,
                                  nullptr,
                                  {},
                                  std::move(cleaner)},
                 options);
    node.Spawn(Run());
  }
  ~Process() { node.Kill(); }

  Task<void> Run() { EXPECT_TRUE((co_await jobs->Run(OpContext().WithCancel(stop.get_token()))).ok()); }
  std::int64_t owned() const { return jobs->stats().compacted_logs; }
  std::string Reasons(std::string_view job) const {
    std::string reasons;
    for (const ObstacleGroup& group : jobs->stats().obstacles) {
      if (group.job == job) reasons.append(group.cause_name()).append(": ").append(group.Describe());
    }
    return reasons;
  }

  SimNode& node;
  Runtime& runtime = node.runtime();
  MemoryMetadataStore client;
  ObservedStore meta{runtime, client};
  FailFastStore fail_fast{runtime, meta};
  MemoryObjectStore wal;
  MemoryObjectStore files;
  DeniableStore compacted{files};
  EpochGuard sessions{runtime, meta, TestDeployment()};
  CatalogHomes homes{meta};
  CatalogStore catalog{runtime, meta, Remembering(homes)};
  LeaseKeeper leases{runtime, sessions, WriterOptions()};
  MemoryScratchSpace scratch;
  std::stop_source stop;
  std::optional<Maintenance> jobs;
};

class MaintenanceTest : public testing::Test {
 protected:
  MaintenanceTest() {
    compaction.plan.small_range_cost = 0;
    SetLogSink(LogLevel::kError, [](LogLevel, std::string_view) {});
    const std::string key(kDeploymentKey);
    const Buffer record = Buffer::CopyOf(*EncodeDeploymentRecord(TestDeployment()));
    EXPECT_TRUE(sim.Run(meta.Put(OpContext(), Partition::OfKey(key), key, record, WriteGuard())).ok());
    leases.Start();
    writer->Start();
  }
  ~MaintenanceTest() override {
    processes.clear();
    writer_node.Kill();
  }

  Process& Start(const UpkeepOptions& options = UpkeepOptions()) {
    return processes.emplace_back(sim.AddNode("process-" + std::to_string(processes.size())), meta, wal, compacted,
                                  options, compaction, collection, std::move(cleaner));
  }
  std::vector<LogId> Create(const std::string& name, int partitions, const Properties& properties = Properties()) {
    return sim.Run(catalog.CreateStream(OpContext(), *StreamIdentifier::Parse(name), partitions, properties))->logs;
  }
  /// One index record in each log.
  void Append(const std::vector<LogId>& logs, const std::string& payload = "entry") {
    std::vector<Task<Result<LogEntryHeader>>> appends;
    appends.reserve(logs.size());
    for (const LogId log : logs)
      appends.push_back(AppendEntry(*writer, OpContext(), AppendRequest{log, 1, Buffer::CopyOf(payload)}));
    const auto appended = sim.Run(WhenAll(sim.runtime(), std::move(appends)));
    for (const Result<LogEntryHeader>& one : *appended) ASSERT_TRUE(one.ok()) << one.status().ToString();
  }
  void Wait(Duration time) { ASSERT_TRUE(sim.RunFor(time).ok()); }

  bool IsCompacted(LogId log) {
    const auto last = sim.Run(meta.Floor(OpContext(), Partition::OfLog(log), LastIndexKey(log)));
    return DecodeEntryIndex((*last)->value.span(), (*last)->key)->file_type == FileType::kParquet;
  }
  bool IsTrimmed(LogId log) {
    return sim.Run(meta.Get(OpContext(), Partition::OfLog(log), TrimMarkerKey(log)))->has_value();
  }
  std::size_t CountCompacted(const std::vector<LogId>& logs) {
    return static_cast<std::size_t>(
        std::count_if(logs.begin(), logs.end(), [this](LogId log) { return IsCompacted(log); }));
  }
  std::size_t CountTrimmed(const std::vector<LogId>& logs) {
    return static_cast<std::size_t>(
        std::count_if(logs.begin(), logs.end(), [this](LogId log) { return IsTrimmed(log); }));
  }

  SimScheduler sim{1, SimLimits{100'000'000, 1000h}};
  SimNode& writer_node = sim.AddNode("writer");
  MemoryMetadataStore meta{writer_node.runtime()};
  MemoryObjectStore wal{writer_node.runtime()};
  MemoryObjectStore compacted{writer_node.runtime()};
  CatalogStore catalog{writer_node.runtime(), meta};
  LeaseKeeper leases{writer_node.runtime(), meta, WriterOptions()};
  std::unique_ptr<LogWriter> writer =
      std::move(*LogWriter::Open(writer_node.runtime(), meta, wal, leases, WriterOptions()));
  CompactorOptions compaction;          ///< of the processes that start from now on
  CollectorOptions collection;          ///< likewise
  std::unique_ptr<LogCleaner> cleaner;  ///< of the next one
  std::deque<Process> processes;
};

}  // namespace lakestream::maintenance_test
