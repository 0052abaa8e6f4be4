#include "sim/progress/process.h"

#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "format/collection_records.h"
#include "log/deployment/deployment_stores.h"
#include "log/obstacles/obstacle_records.h"
#include "log/upkeep/maintenance.h"
#include "topic/cleaning/key_cleaner.h"

namespace lakestream::progress {
namespace {

constexpr Duration kSwitchedOff = 24h * 365;

/// Counts what is read, and has the locked object.
class WatchedWal final : public ForwardingObjectStore {
 public:
  WatchedWal(ObjectStore& inner, const Story& story, Facts& facts)
      : ForwardingObjectStore(inner), story_(story), facts_(facts) {}

  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override {
    LS_CO_ASSIGN(Buffer bytes, co_await inner().Get(std::move(context), std::move(key), range));
    facts_.wal_bytes_read += static_cast<std::int64_t>(bytes.size());
    bytes_read += static_cast<std::int64_t>(bytes.size());
    co_return bytes;
  }
  Task<Status> Delete(OpContext context, std::vector<std::string> keys) override {
    if (keys.size() == 1 && IsCollectionProbeName(keys.front())) collected = facts_.now;
    const auto locked = [this](const std::string& key) { return "wal/" + key == facts_.locked_object; };
    const bool refused = story_.lock.Covers(facts_.now) && std::erase_if(keys, locked) > 0;
    LS_CO_TRY(co_await inner().Delete(std::move(context), std::move(keys)));
    co_return refused ? PermissionDenied("the object is locked").With("object", facts_.locked_object) : OkStatus();
  }
  ObjectStoreCapabilities capabilities() const override {
    ObjectStoreCapabilities capabilities = ForwardingObjectStore::capabilities();
    capabilities.unverified_ranges = !story_.disk;
    return capabilities;
  }

  Duration collected = -kSwitchedOff;
  std::int64_t bytes_read = 0;

 private:
  const Story& story_;
  Facts& facts_;
};

/// An upload takes a second, so that records arrive during a sweep. Also has the locked file.
class HangingFiles final : public ForwardingObjectStore {
 public:
  HangingFiles(Runtime& runtime, ObjectStore& inner, const Facts& facts)
      : ForwardingObjectStore(inner), runtime_(runtime), facts_(facts) {}

  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override {
    LS_CO_TRY(co_await inner().Put(std::move(context), key, std::move(bytes), mode));
    if (key.find("lks-") == std::string::npos) co_return OkStatus();
    hangs = armed;
    const Duration takes = hangs ? kSwitchedOff : Duration(1s);
    co_return co_await SleepFor(runtime_, OpContext(), takes);
  }
  Task<Status> Delete(OpContext context, std::vector<std::string> keys) override {
    if (std::erase(keys, facts_.locked_file) == 0) return inner().Delete(std::move(context), std::move(keys));
    return DeleteAndRefuse(std::move(context), std::move(keys));
  }

  bool armed = false;
  bool hangs = false;

 private:
  Task<Status> DeleteAndRefuse(OpContext context, std::vector<std::string> others) {
    LS_CO_TRY(co_await inner().Delete(std::move(context), std::move(others)));
    co_return PermissionDenied("the file is locked").With("object", facts_.locked_file);
  }

  Runtime& runtime_;
  const Facts& facts_;
};

class ProcessMetadata final : public ForwardingMetadataStore {
 public:
  ProcessMetadata(MetadataStore& inner, const Story& story, const Facts& facts)
      : ForwardingMetadataStore(inner), story_(story), facts_(facts) {}

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override {
    if (facts_.schema_missing) return Refuse<std::vector<ReadAnswer>>();
    return inner().Read(std::move(context), std::move(requests));
  }
  Task<Result<ScanPage>> Scan(OpContext context, KeyRange range, std::string cursor, int limit) override {
    if (facts_.schema_missing) return Refuse<ScanPage>();
    return inner().Scan(std::move(context), std::move(range), std::move(cursor), limit);
  }
  Task<Result<WriteAnswer>> Put(OpContext context, Partition partition, std::string key, Buffer value,
                                WriteGuard guard) override {
    if (story_.sabotage == Sabotage::kReports && key.starts_with(kObstaclesKeyPrefix)) value = Buffer();
    return inner().Put(std::move(context), std::move(partition), std::move(key), std::move(value), std::move(guard));
  }
  MetadataCapabilities capabilities() const override {
    MetadataCapabilities capabilities = ForwardingMetadataStore::capabilities();
    capabilities.complete_hints = true;
    capabilities.definite_answers = story_.disk;
    return capabilities;
  }

 private:
  template <class T>
  static Task<Result<T>> Refuse() {
    co_return Fenced("the schema has been dropped");
  }

  const Story& story_;
  const Facts& facts_;
};

CompactorOptions RepackingOptions(CompactorOptions options, const Story& story) {
  if (story.disk) {
    options.plan.small_range_cost = model::kSmallRangeCostOnDisk;
  } else {
    options = ForRemoteStore(options);
    options.sort.root_bytes = std::int64_t{512} << 30;
  }
  options.compression = Compression::kNone;
  for (std::int64_t* bytes :
       {&options.plan.target_bytes, &options.plan.decent_bytes, &options.plan.files.bytes, &options.group_bytes,
        &options.sort.run_bytes, &options.sort.scratch_bytes, &options.sort.root_bytes}) {
    *bytes /= kShrink;
  }
  if (story.sabotage == Sabotage::kBatching) options.plan.small_range_cost = 0;
  if (story.sabotage == Sabotage::kSweeps) options.plan.defer_shared = false;
  return ForMaintenance(options);
}

Task<void> RunJobs(Maintenance* jobs) {
  (void)co_await jobs->Run(OpContext());
  LS_INVARIANT(false, "maintenance runs until it is killed");
}

}  // namespace

struct Process::Impl {
  SimNode& node;
  Stores& stores;
  const Story& story;
  Facts& facts;
  Runtime& runtime = node.runtime();
  MemoryMetadataStore meta{runtime, stores.meta.backend()};
  MemoryObjectStore wal_view{runtime, stores.wal};
  MemoryObjectStore files_view{runtime, stores.compacted};
  WatchedWal wal{wal_view, story, facts};
  HangingFiles files{runtime, files_view, facts};
  std::unique_ptr<Deployment> deployment = nullptr;
  std::unique_ptr<Maintenance> jobs = nullptr;
};

Process::Process(SimScheduler& sim, Stores& stores, const Story& story, Facts& facts)
    : impl_(new Impl{sim.AddNode("process"), stores, story, facts}) {
  DeploymentOptions options;
  options.metadata_url = options.wal_url = options.compacted_url = "memory:";
  options.create = true;
  options.writer.staging.enabled = story.staging;
  const auto borrow = [](ObjectStore& store) { return std::make_unique<ForwardingObjectStore>(store); };
  StoreBackends backends{std::make_unique<ProcessMetadata>(impl_->meta, story, facts), borrow(impl_->wal),
                         borrow(impl_->files)};
  impl_->deployment = *sim.Run(OpenDeployment(impl_->runtime, std::move(options), std::move(backends)));
}

Process::~Process() {
  impl_->node.Kill();
  impl_->meta.backend()->ExpireClient(impl_->meta.client_id());
}

Deployment& Process::deployment() { return *impl_->deployment; }
void Process::HangInRepacking() { impl_->files.armed = true; }
bool Process::hangs() const { return impl_->files.hangs; }
std::int64_t Process::TakeWalBytesRead() { return std::exchange(impl_->wal.bytes_read, 0); }
Duration Process::collected() const { return impl_->wal.collected; }

/// As Upkeep does, which would derive its options from the URLs.
void Process::Maintain() {
  const Story& story = impl_->story;
  Deployment& opened = deployment();
  UpkeepOptions intervals;
  intervals.resume_after_fence = true;
  if (story.sparse && !story.disk) intervals.compact_every = 4min;
  if (story.sabotage == Sabotage::kCollection) intervals.collect_every = kSwitchedOff;
  if (story.sabotage == Sabotage::kRetention) intervals.retain_every = kSwitchedOff;
  const CollectorOptions usual = opened.DefaultCollectorOptions();
  CollectorOptions collecting =
      story.disk ? WithShortGrace(usual, std::chrono::milliseconds(kDefaultShortGraceMs)) : ForRemoteStore(usual);
  collecting.deletes_at_once = 1;  // shrunk, so that a pass has many batches
  MaintenanceParts parts{impl_->runtime,
                         opened.metadata(),
                         opened.sessions(),
                         opened.catalog(),
                         nullptr,
                         opened.MakeRetainer(opened.DefaultRetainerOptions()),
                         opened.MakeCollector(ForMaintenance(collecting, intervals)),
                         usual.grace};
  if (story.sabotage != Sabotage::kRepacking) {
    parts.compactor = *opened.MakeCompactor(RepackingOptions(opened.DefaultCompactorOptions(), story));
  }
  if (story.disk) parts.local_wal = &opened.wal();
  parts.cleaner = MakeKeyCleaner(impl_->runtime, opened);
  parts.pack_store = &opened.wal();
  parts.name_tag = opened.options().writer.name_tag.value_or(0);
  impl_->jobs = std::make_unique<Maintenance>(std::move(parts), intervals);
  impl_->node.Spawn(RunJobs(impl_->jobs.get()));
}

}  // namespace lakestream::progress
