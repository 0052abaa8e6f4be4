#pragma once

#include "cli/commands/compact.h"

namespace lakestream {

/// A pass reads its input from start to end, so a large cache would only take memory.
void LimitCacheForCompactKeys(DeploymentOptions& options);

/// `lakestream compact --keys`. Returns the exit status.
Result<int> CompactKeys(Environment& environment, Deployment& deployment, const CompactCommandOptions& options);

}  // namespace lakestream
