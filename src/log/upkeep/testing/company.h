// The engine's real maintenance in virtual time, beside a writer that imitates a gateway with unevenly busy partitions.
#pragma once

#include <algorithm>
#include <cmath>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/try.h"
#include "format/collection_records.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/pack.h"
#include "log/catalog/catalog_homes.h"
#include "log/reader/staged_object_store.h"
#include "log/upkeep/maintenance.h"
#include "log/writer/wal_name.h"
#include "meta/memory/memory_metadata_store.h"
#include "objstore/memory/memory_object_store.h"
#include "runtime/sim/sim_runtime.h"

namespace lakestream::company {

struct Shape {
  int partitions = 0;
  double bytes_per_second = 0;
  std::int64_t batch_bytes = 0;
  double skew = 0.7;  ///< the rate of partition n is proportional to n to the power of minus this
  bool staging = true;
  bool disk = true;    ///< there is scratch space
  bool sweeps = true;  ///< otherwise each log is compacted at its own time
  /// Batches and every limit in bytes are this many times smaller, which keeps the number of requests.
  std::int64_t shrink = 1;
  /// This is one of so many equal gateways, so the sort gets that part of its limits, and makes the requests of all.
  std::int64_t gateways = 1;
  Duration time{};
};

struct Counts {
  std::int64_t wal_gets = 0;
  std::int64_t wal_bytes = 0;
  std::int64_t run_puts = 0;
  std::int64_t run_gets = 0;
  std::int64_t run_bytes = 0;
  std::int64_t scratch_bytes = 0;
  std::int64_t file_puts = 0;
  std::int64_t repacked_bytes = 0;
  std::int64_t written_bytes = 0;
  std::int64_t failed_logs = 0;
  std::int64_t runs_left = 0;
  double mean_waiting_records = 0;

  /// From the WAL root, the compacted root and scratch space, per byte that was repacked.
  double ReadRatio() const {
    return static_cast<double>(wal_bytes + run_bytes + scratch_bytes) / static_cast<double>(repacked_bytes);
  }
};

/// Keeps only the headers of its objects, and makes up their payloads. Verifies whole objects only, like S3.
class HeaderStore final : public ForwardingObjectStore {
 public:
  struct Member {
    Buffer header;
    std::size_t payload_bytes = 0;
  };

  HeaderStore(ObjectStore& empty, Counts& counts) : ForwardingObjectStore(empty), counts_(counts) {}

  Task<Result<Buffer>> Get(OpContext /*context*/, std::string key, ByteRange range) override {
    BufferChain whole;
    for (const Member& member : objects.at(key)) {
      BufferChain object(member.header);
      object.Append(Buffer(std::string(member.payload_bytes, 'x')));
      whole.Append(key.ends_with(kPackSuffix) ? FramePackMember(object) : object.Flatten());
    }
    const std::uint64_t from = std::min<std::uint64_t>(range.offset, whole.size());
    const std::uint64_t length = std::min<std::uint64_t>(range.length.value_or(whole.size()), whole.size() - from);
    ++counts_.wal_gets;
    counts_.wal_bytes += static_cast<std::int64_t>(length);
    co_return whole.Flatten().Slice(from, length);
  }

  ObjectStoreCapabilities capabilities() const override { return {.keeps_crc32c = true, .unverified_ranges = true}; }

  std::map<std::string, std::vector<Member>> objects;

 private:
  Counts& counts_;
};

/// Stores runs, and only counts the requests that compacted files would take on S3.
class FileSink final : public ForwardingObjectStore {
 public:
  FileSink(ObjectStore& runs, Counts& counts, std::int64_t part_bytes)
      : ForwardingObjectStore(runs), counts_(counts), part_bytes_(part_bytes) {}

  Task<Status> Put(OpContext context, std::string key, BufferChain bytes, PutMode mode) override {
    const bool is_run = IsCollectionProbeName(key);
    ++(is_run ? counts_.run_puts : counts_.file_puts);
    if (is_run) LS_CO_TRY(co_await inner().Put(context, key, bytes, mode));
    co_return OkStatus();
  }

  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override {
    ++counts_.run_gets;
    counts_.run_bytes += static_cast<std::int64_t>(range.length.value_or(0));
    return inner().Get(std::move(context), std::move(key), range);
  }

  Task<Result<std::unique_ptr<ObjectUpload>>> StartUpload(OpContext, std::string, PutMode) override {
    std::unique_ptr<ObjectUpload> upload = std::make_unique<Upload>(*this);
    co_return upload;
  }

  ObjectStoreCapabilities capabilities() const override { return {.buffers_uploads = true}; }

 private:
  struct Upload final : ObjectUpload {
    explicit Upload(FileSink& owner) : sink(owner) {}
    Task<Status> Append(OpContext /*context*/, BufferChain more) override {
      bytes += static_cast<std::int64_t>(more.size());
      co_return OkStatus();
    }
    Task<Status> Complete(OpContext /*context*/) override {
      sink.counts_.file_puts += bytes <= sink.part_bytes_ ? 1 : 3 + (bytes - 1) / sink.part_bytes_;
      co_return OkStatus();
    }
    Task<Status> Abort(OpContext /*context*/) override { co_return OkStatus(); }

    FileSink& sink;
    std::int64_t bytes = 0;
  };

  Counts& counts_;
  const std::int64_t part_bytes_;
};

class OptionalScratch final : public ScratchSpace {
 public:
  explicit OptionalScratch(bool exists) : exists_(exists) {}
  Task<Result<std::unique_ptr<ScratchFile>>> Open() override {
    if (!exists_) co_return Unavailable("there is no disk");
    co_return co_await memory_.Open();
  }

 private:
  const bool exists_;
  MemoryScratchSpace memory_;
};

inline CompactorOptions OptionsOf(const Shape& shape) {
  CompactorOptions options = ForMaintenance(ForRemoteStore(CompactorOptions()));
  options.compression = Compression::kNone;
  options.plan.defer_shared = shape.sweeps;
  options.sort.root_bytes = std::int64_t{512} << 30;
  for (std::int64_t* bytes :
       {&options.plan.target_bytes, &options.plan.decent_bytes, &options.plan.files.bytes,
        &options.plan.small_range_cost, &options.part_bytes, &options.group_bytes, &options.memory_bytes}) {
    *bytes /= shape.shrink;
  }
  for (std::int64_t* bytes : {&options.sort.run_bytes, &options.sort.scratch_bytes, &options.sort.root_bytes}) {
    *bytes /= shape.shrink * shape.gateways;
  }
  return options;
}

/// Each second it writes one pack of up to 4 MiB, and ten WAL objects with the rest.
class Writer {
 public:
  Writer(Runtime& runtime, MetadataStore& meta, HeaderStore& wal, const Shape& shape, std::vector<LogId> logs)
      : runtime_(runtime), meta_(meta), wal_(wal), shape_(shape), logs_(std::move(logs)) {
    // The gateway leads its share of the company's partitions, from the busiest to the quietest.
    for (std::size_t n = 0; n < logs_.size(); ++n) {
      const double rank = 1 + static_cast<double>(n) * static_cast<double>(shape.gateways);
      weights_.push_back((n == 0 ? 0 : weights_.back()) +
                         std::pow(rank + static_cast<double>(shape.gateways - 1) / 2, -shape.skew));
    }
  }

  Task<void> Run(Counts* counts) {
    const double staged = shape_.staging ? std::min<double>(shape_.bytes_per_second, 4 << 20) : 0;
    const auto batches = [this](double bytes) { return std::llround(bytes / static_cast<double>(shape_.batch_bytes)); };
    const std::int64_t members = batches(staged);
    const std::int64_t per_object = batches((shape_.bytes_per_second - staged) / 10);
    for (Status slept; slept.ok();) {
      std::vector<SequencedPutRequest> puts;
      const std::string pack = NewName() + std::string(kPackSuffix);
      std::uint64_t end = 0;
      for (std::int64_t i = 0; i < members; ++i) end = AddObject(pack, end, 1, puts);
      for (int i = 0; i < 10 && per_object > 0; ++i) AddObject(NewName(), 0, per_object, puts);
      counts->written_bytes += (members + 10 * per_object) * (shape_.batch_bytes / shape_.shrink);
      (void)co_await meta_.SequencedPut(OpContext(), std::move(puts));
      slept = co_await SleepFor(runtime_, OpContext(), std::chrono::seconds(1));
    }
  }

 private:
  std::string NewName() { return WalObjectName(runtime_.clock.Wall(), runtime_.random.Uuid(), false); }

  LogId Draw() {
    if (shape_.skew == 0) return logs_[drawn_++ % logs_.size()];
    const double point = weights_.back() * static_cast<double>(runtime_.random.Below(1 << 30)) / (1 << 30);
    return logs_[static_cast<std::size_t>(std::ranges::lower_bound(weights_, point) - weights_.begin())];
  }

  /// Returns where it ends in its pack.
  std::uint64_t AddObject(const std::string& name, std::uint64_t at, std::int64_t batches,
                          std::vector<SequencedPutRequest>& puts) {
    std::map<LogId, int> drawn;
    for (std::int64_t i = 0; i < batches; ++i) ++drawn[Draw()];
    const auto size = static_cast<std::int32_t>(shape_.batch_bytes / shape_.shrink);
    std::vector<WalSection> sections;
    std::int32_t region = 0;
    for (const auto& [log, count] : drawn) {
      sections.push_back(WalSection{log, {}});
      for (int i = 0; i < count; ++i)
        sections.back().entries.push_back({std::exchange(region, region + size), size, 1});
    }
    const Buffer header = *EncodeWalHeader(sections);
    wal_.objects[name].push_back({header, static_cast<std::size_t>(region)});
    const PackMember member{name, at + kPackFrameBytes, header.size() + static_cast<std::uint64_t>(region)};
    for (const WalSection& section : sections) {
      const EntryIndexValue index =
          *MakeRawEntryIndex(section, name.ends_with(kPackSuffix) ? member.Location() : name, region, false);
      puts.push_back({Partition::OfLog(section.log), IndexKeyPrefix(section.log), index.message_count,
                      index.entry_size_bytes, Buffer(EncodeEntryIndex(index)), WriteGuard(), nullptr});
    }
    return member.end();
  }

  Runtime& runtime_;
  MetadataStore& meta_;
  HeaderStore& wal_;
  const Shape shape_;
  const std::vector<LogId> logs_;
  std::vector<double> weights_;
  std::size_t drawn_ = 0;
};

inline Task<void> Maintain(Maintenance* jobs) { (void)co_await jobs->Run(OpContext()); }

inline Counts Run(const Shape& shape) {
  Counts counts;
  SimScheduler sim(1, SimLimits{INT64_MAX / 2, std::chrono::hours(1000)});
  SimNode& node = sim.AddNode("gateway");
  Runtime& runtime = node.runtime();
  MemoryMetadataStore meta(runtime);
  MemoryObjectStore no_objects(runtime);
  MemoryObjectStore runs(runtime);
  const CompactorOptions options = OptionsOf(shape);
  HeaderStore headers(no_objects, counts);
  StagedObjectStore wal(runtime, meta, headers);
  FileSink compacted(runs, counts, options.part_bytes);
  CatalogHomes homes(meta);
  CatalogOptions remembering;
  remembering.on_loaded = [&homes](const StreamMetadata& stream) { homes.Remember(stream); };
  CatalogStore catalog(runtime, meta, remembering);
  LeaseKeeper leases(runtime, meta, WriterOptions());
  leases.Start();
  OptionalScratch scratch(shape.disk);

  std::vector<LogId> logs;
  while (std::ssize(logs) < shape.partitions) {
    const StreamIdentifier name = *StreamIdentifier::Parse("topic-" + std::to_string(logs.size()));
    const int partitions = std::min(10, shape.partitions - static_cast<int>(logs.size()));
    const Result<StreamMetadata> stream = sim.Run(catalog.CreateStream(OpContext(), name, partitions, {}));
    logs.insert(logs.end(), stream->logs.begin(), stream->logs.end());
  }
  Writer writer(runtime, meta, headers, shape, logs);
  const UpkeepOptions upkeep;
  const CompactorParts compacting{runtime, meta, meta, wal, compacted, leases, homes, scratch};
  const RetainerParts retaining{runtime, meta, wal, compacted, leases, homes};
  const CollectorParts collecting{runtime, meta, no_objects, runs, catalog};
  Maintenance jobs(MaintenanceParts{runtime, meta, meta, catalog, std::make_unique<Compactor>(compacting, options),
                                    std::make_unique<Retainer>(retaining, RetainerOptions()),
                                    std::make_unique<Collector>(
                                        collecting, ForMaintenance(ForRemoteStore(CollectorOptions()), upkeep)),
                                    std::chrono::hours(24)},
                   upkeep);
  node.Spawn(writer.Run(&counts));
  node.Spawn(Maintain(&jobs));
  const std::int64_t batch = shape.batch_bytes / shape.shrink;
  const std::int64_t minutes = shape.time / std::chrono::minutes(1);
  for (std::int64_t minute = 0; minute < minutes && sim.RunFor(std::chrono::minutes(1)).ok(); ++minute) {
    counts.repacked_bytes = jobs.stats().compaction.totals.payload_bytes;
    counts.mean_waiting_records +=
        static_cast<double>(counts.written_bytes - counts.repacked_bytes) / static_cast<double>(batch * minutes);
  }
  counts.scratch_bytes = jobs.stats().compaction.totals.scratch_bytes;
  counts.failed_logs = jobs.stats().compaction.totals.stuck;
  counts.runs_left = std::ssize(sim.Run(runs.List(OpContext(), "", "", 1000))->objects);
  node.Kill();
  return counts;
}

}  // namespace lakestream::company
