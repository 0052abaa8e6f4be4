#pragma once

#include "log/deployment/deployment_stores.h"
#include "log/doctor/probes.h"

namespace lakestream {

/// For a deployment that Ursa created: whether its stores belong together, and whether all of its streams are
/// maintained.
Task<void> CheckUrsaDeployment(DeploymentStores& stores, OpContext context, Checklist& list);

}  // namespace lakestream
