#pragma once

#include <cstdint>
#include <string>

#include "log/deployment/deployment_options.h"
#include "log/space/reserve.h"
#include "runtime/semaphore.h"

namespace lakestream::iceberg {

/// Keeps tables out of the disk reserve that appends leave free (docs/internals/gc.md). Thread-safe.
class ReserveGuard {
 public:
  ReserveGuard(Runtime& runtime, MetadataStore& meta, const DeploymentOptions& deployment);

  /// Errors: resource_exhausted, if `bytes` more in `folder` would use the reserve of a store on the same volume.
  Task<Status> Admit(OpContext context, std::string folder, std::int64_t bytes);

 private:
  Task<Result<Backlog>> RecentBacklog(OpContext context);

  Runtime& runtime_;
  MetadataStore& meta_;
  StoreDirectories directories_;
  AsyncMutex measuring_{runtime_};  // guards the next two
  Backlog backlog_;
  MonotonicTime measure_at_ = MonotonicTime::min();
};

}  // namespace lakestream::iceberg
