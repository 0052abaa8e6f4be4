#pragma once

#include "log/doctor/probes.h"

namespace lakestream {

/// Lets 32 requests race to create one object below a metadata URL in a bucket, and deletes it.
Task<void> ProbeAtomicCreation(Runtime& runtime, StoreUrl url, RemoteOptions options, ProbeLimits limits,
                               Checklist& list);

}  // namespace lakestream
