#pragma once

#include <optional>

#include "log/deployment/deployment_stores.h"

namespace lakestream {

// Taking over a deployment that Ursa created (docs/adr/0017-adoption.md).

/// Checks a sample of logs and objects for evidence that the index, the catalog and both roots belong together.
/// Writes nothing. Errors: precondition_failed names the setting that is probably wrong.
Task<Status> CheckStoresMatch(DeploymentStores& stores, OpContext context);

struct AdoptionReport {
  DeploymentRecord record;
  bool newly_adopted = false;
  bool maintenance_changed = false;
};

/// Makes the deployment writable, with maintenance off, and then sets maintenance if `maintenance` is given. Can be
/// repeated after a failure and run concurrently. Errors: not_found, precondition_failed (the stores do not match, or
/// Ursa's compaction service has unfinished tasks), permission_denied (it is running), invalid_argument (Lakestream
/// created the deployment), indeterminate.
Task<Result<AdoptionReport>> AdoptDeployment(Runtime& runtime, OpContext context, DeploymentOptions options,
                                             std::optional<bool> maintenance);

}  // namespace lakestream
