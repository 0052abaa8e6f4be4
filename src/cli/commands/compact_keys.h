#pragma once

#include "cli/commands/compact.h"

namespace lakestream {

/// `lakestream compact --keys`. Returns the exit status.
Result<int> CompactKeys(Environment& environment, Deployment& deployment, const CompactCommandOptions& options);

}  // namespace lakestream
