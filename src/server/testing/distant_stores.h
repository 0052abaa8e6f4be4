#pragma once

#include <memory>

#include "log/deployment/deployment_options.h"
#include "meta/metadata_store.h"
#include "objstore/object_store.h"
#include "runtime/runtime.h"
#include "server/testing/cost_meter.h"

// Wrappers that give in-memory stores the delays and capabilities of the recommended deployment, and count their
// requests. The arguments outlive the results. For the simulator's single thread only.

namespace lakestream::sim {

/// The product's defaults for PostgreSQL and a bucket.
DeploymentOptions DistantStoreDefaults();

/// PostgreSQL behind a round trip of 2 ms. Concurrent calls do not wait for each other.
std::unique_ptr<MetadataStore> AsDistantDatabase(Runtime& runtime, MetadataStore& inner, CostMeter& meter);

/// S3 behind the product's limit on requests in flight: 30 ms for a read, 100 ms for a write, and 90 MiB/s for each.
std::unique_ptr<ObjectStore> AsDistantBucket(Runtime& runtime, ObjectStore& inner, CostMeter& meter);

}  // namespace lakestream::sim
