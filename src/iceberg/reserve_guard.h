#pragma once

#include <cstdint>
#include <string>

#include "base/mutex.h"
#include "log/deployment/deployment_options.h"
#include "log/space/reserve.h"

namespace lakestream::iceberg {

/// Keeps tables out of the disk reserve that appends leave free (docs/gc.md). Blocks. Thread-safe.
class ReserveGuard {
 public:
  ReserveGuard(Runtime& runtime, MetadataStore& meta, const DeploymentOptions& deployment);

  /// Errors: resource_exhausted, if `bytes` more in `folder` would use the reserve of a store on the same volume.
  Status Admit(const OpContext& context, const std::string& folder, std::int64_t bytes);

 private:
  Backlog RecentBacklog(const OpContext& context);

  Runtime& runtime_;
  MetadataStore& meta_;
  StoreDirectories directories_;
  Mutex mutex_;
  Backlog backlog_ LS_GUARDED_BY(mutex_);
  MonotonicTime measure_at_ LS_GUARDED_BY(mutex_) = MonotonicTime::min();
};

}  // namespace lakestream::iceberg
