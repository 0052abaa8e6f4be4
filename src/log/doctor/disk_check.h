#pragma once

#include "log/deployment/store_url.h"
#include "log/doctor/probes.h"

namespace lakestream {

/// Compares the free space of the local stores with their reserves. Adds nothing if no store is local.
Task<void> CheckDiskSpace(Runtime& runtime, MetadataStore& meta, DeploymentUrls urls, OpContext context,
                          Checklist& list);

}  // namespace lakestream
