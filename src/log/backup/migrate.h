#pragma once

#include <cstdint>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/deployment/deployment_options.h"
#include "runtime/op_context.h"
#include "runtime/runtime.h"

namespace lakestream {

struct MigrationReport {
  std::int64_t records = 0;  ///< 0 if an earlier run has copied them
};

/// Copies every record from LMDB to a bucket, or from either to PostgreSQL, and fences the old store for good. `target`
/// must name the same roots. Repeating an interrupted migration finishes it. Errors:
/// precondition_failed (a process is writing), already_exists (the target has other metadata), indeterminate
/// (interrupted after the fence; the deployment is unavailable until the migration is repeated).
Task<Result<MigrationReport>> MigrateDeployment(Runtime& runtime, OpContext context, DeploymentOptions source,
                                                DeploymentOptions target);

}  // namespace lakestream
