#pragma once

#include <memory>

#include "log/space/volumes.h"
#include "log/upkeep/upkeep.h"

namespace lakestream {

/// The references outlive the Maintenance.
struct MaintenanceParts {
  Runtime& runtime;
  MetadataStore& meta;
  MetadataStore& sessions;  ///< where sessions are opened
  CatalogStore& catalog;
  std::unique_ptr<Compactor> compactor;  ///< null: no compaction
  std::unique_ptr<Retainer> retainer;
  std::unique_ptr<Collector> collector;
  Duration grace;
  /// The WAL root, if the deployment may have a short grace period. The jobs then follow that period.
  ObjectStore* local_wal = nullptr;
  /// With a short grace period, everything is compacted early while one of their volumes is nearly full.
  StoreDirectories directories = {};
  std::unique_ptr<LogCleaner> cleaner = nullptr;  ///< null: no compaction by key
  ObjectStore* pack_store = nullptr;              ///< the WAL root, if the metadata store can hold staged records
  std::uint16_t name_tag = 0;                     ///< of this process's writer
};

/// Adapt the options of a job to running in the background.
CompactorOptions ForMaintenance(CompactorOptions options);
CollectorOptions ForMaintenance(CollectorOptions options, const UpkeepOptions& upkeep);

/// The jobs behind Upkeep, independent of Deployment. Each pass visits only the logs of this process's share that
/// changed or are due (docs/internals/repacking.md). Thread safety: any thread; call Run once.
class Maintenance {
 public:
  Maintenance(MaintenanceParts parts, const UpkeepOptions& options);
  ~Maintenance();

  /// As Upkeep::Run.
  Task<Status> Run(OpContext context);
  UpkeepStats stats() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream
