#include "log/upkeep/upkeep.h"

#include <algorithm>
#include <utility>

#include "base/logging.h"
#include "log/catalog/catalog_homes.h"
#include "log/compactor/fail_fast_store.h"
#include "log/deployment/short_grace.h"
#include "log/deployment/store_directories.h"
#include "log/upkeep/maintenance.h"

namespace lakestream {

struct Upkeep::Impl {
  Impl(Runtime& r, Deployment& deployment)
      : runtime(r), retention_meta(r, deployment.metadata()), retention_homes(retention_meta, deployment.homes()) {}

  Runtime& runtime;
  FailFastStore retention_meta;
  CatalogHomes retention_homes;
  std::optional<Maintenance> jobs;  ///< none while maintenance is turned off
};

Duration UsualCollectionPause(Duration grace) {
  return std::clamp<Duration>(grace / 10, std::chrono::milliseconds(200), std::chrono::minutes(10));
}

Upkeep::Upkeep(Runtime& runtime, Deployment& deployment, UpkeepOptions options, std::unique_ptr<LogCleaner> cleaner)
    : impl_(std::make_unique<Impl>(runtime, deployment)) {
  const Status allowed = deployment.CheckMaintenanceAllowed();
  if (!allowed.ok()) {
    LogMessage(LogLevel::kWarning, "this process runs no maintenance", allowed);
    return;
  }
  Result<std::unique_ptr<Compactor>> compactor = deployment.MakeCompactor(ForMaintenance(deployment.DefaultCompactorOptions()));
  if (!compactor.ok()) LogMessage(LogLevel::kWarning, "this process does not compact", compactor.status());
  const RetainerParts retaining{runtime, impl_->retention_meta, deployment.wal(), deployment.compacted(), deployment.leases(),
                                impl_->retention_homes};
  MaintenanceParts parts{runtime,
                         deployment.metadata(),
                         deployment.sessions(),
                         deployment.catalog(),
                         compactor.ok() ? std::move(*compactor) : nullptr,
                         std::make_unique<Retainer>(retaining, deployment.DefaultRetainerOptions()),
                         deployment.MakeCollector(ForMaintenance(deployment.DefaultCollectorOptions(), options)),
                         deployment.options().times.grace};
  if (deployment.DefaultCollectorOptions().allow_short_grace) parts.local_wal = &deployment.wal();
  parts.cleaner = std::move(cleaner);
  parts.name_tag = deployment.options().writer.name_tag.value_or(0);
  if (deployment.metadata().capabilities().staging) parts.pack_store = &deployment.wal();
  const DeploymentOptions& located = deployment.options();
  const auto urls = DeploymentUrls::Parse(located.metadata_url, located.wal_url, located.compacted_url);
  if (urls.ok()) parts.directories = DirectoriesOf(*urls);
  if (const std::optional<std::string> advice = ShortGraceAdvice(deployment.options(), deployment.record())) {
    LogMessage(LogLevel::kInfo, "the grace period is " + FormatDuration(parts.grace) + "; " + *advice);
  }
  impl_->jobs.emplace(std::move(parts), options);
}

Upkeep::~Upkeep() = default;

UpkeepStats Upkeep::stats() const { return impl_->jobs ? impl_->jobs->stats() : UpkeepStats(); }

Task<Status> Upkeep::Run(OpContext context) {
  if (impl_->jobs) co_return co_await impl_->jobs->Run(std::move(context));
  Status slept;
  while (slept.ok()) slept = co_await SleepFor(impl_->runtime, context, std::chrono::hours(24));
  co_return OkStatus();
}

}  // namespace lakestream
