#include "log/backup/upgrade.h"

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "base/try.h"
#include "log/deployment/deployment_stores.h"
#include "log/deployment/metadata_factory.h"
#include "log/deployment/upgradable.h"
#include "meta/lmdb/lmdb_snapshot.h"
#include "meta/metadata_admin.h"
#include "meta/postgres/postgres_admin.h"

namespace lakestream {
namespace {

Task<Result<bool>> NeedsUpgrade(DeploymentStores& stores, OpContext context) {
  if (stores.unrestricted_metadata().capabilities().staging) co_return false;
  LS_CO_TRY(CheckUpgradable(stores.urls().metadata, stores.record()));
  if (stores.record().moving) {
    co_return PreconditionFailed("the deployment is being moved; wait for \"lakestream move\", or run it again");
  }
  // A session does not record its release, so any one counts.
  LS_CO_ASSIGN(const std::vector<std::int64_t> processes, co_await stores.admin()->SessionProcesses(context));
  if (processes.empty()) co_return true;
  co_return PreconditionFailed("a process is still using the deployment; stop all of them and run the upgrade again")
      .With("pid", processes.front());
}

}  // namespace

Task<Result<bool>> UpgradeDeployment(Runtime& runtime, OpContext context, DeploymentOptions options) {
  LS_CO_ASSIGN(const StoreUrl metadata, StoreUrl::Parse(options.metadata_url));
  LS_CO_TRY(CheckUpgradable(metadata, DeploymentRecord()));
  if (options.read_only) co_return PermissionDenied("cannot upgrade with a read-only configuration");
  DeploymentOptions reading = options;
  reading.read_only = true;
  LS_CO_ASSIGN(std::unique_ptr<DeploymentStores> stores, co_await DeploymentStores::Open(runtime, reading));
  const Result<bool> needed = co_await NeedsUpgrade(*stores, context);
  if (!needed.ok()) co_return co_await stores->Abandon(needed.status());
  LS_CO_TRY(co_await stores->Stop(context));
  stores.reset();
  if (!*needed) co_return false;
  const std::function<Result<bool>()> upgrade = [&]() -> Result<bool> {
    if (metadata.kind == StoreUrl::Kind::kLmdb) return UpgradeLmdbLayout(metadata.directory());
    LS_ASSIGN(const PostgresOptions postgres, PostgresOptionsOf(options));
    return UpgradePostgresLayout(postgres, runtime.clock);
  };
  co_return co_await RunBlocking(runtime, upgrade);
}

}  // namespace lakestream
