#pragma once

#include "lakestream/catalog.h"
#include "lakestream/options.h"
#include "lakestream/record_batch.h"
#include "lakestream/status.h"

// For this project's own programs, which also need parts of the engine that are not public: metrics, inspect, fsck.

namespace lakestream {

class Deployment;
struct Runtime;
class Upkeep;

/// The public API on a deployment that the caller has opened, and will stop after closing the catalog. Ignores
/// `create_if_missing` and `threads`. Errors: invalid_argument.
Result<StreamCatalog> AttachCatalog(Runtime& runtime, Deployment& deployment,
                                    const OpenOptions& options = OpenOptions());

/// The engine under a catalog, valid until the catalog is closed.
Deployment& DeploymentOf(const StreamCatalog& catalog);
Runtime& RuntimeOf(const StreamCatalog& catalog);
/// Null unless maintenance is enabled.
Upkeep* MaintenanceOf(const StreamCatalog& catalog);

/// The writer's `max_queued_bytes`.
std::int64_t WriteBufferBytesOf(const StreamCatalog& catalog);

/// Wraps a payload that the caller has checked at least as strictly as RecordBatch::Parse does.
kafka::RecordBatch AssumeValidBatch(Buffer payload, std::int32_t number_of_records);

}  // namespace lakestream
