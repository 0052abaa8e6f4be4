#pragma once

#include <optional>
#include <string>

#include "base/mutex.h"
#include "format/deployment_record.h"
#include "log/deployment/root.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// Decides whether a process may compact, trim or delete in an adopted deployment (docs/adr/0017-adoption.md).
/// Thread safety: any thread.
class MaintenanceGuard {
 public:
  /// `opened` is the record that the process started with. All arguments outlive this.
  MaintenanceGuard(MetadataStore& meta, Roots& roots, const DeploymentRecord& opened)
      : meta_(meta), roots_(roots), opened_(opened) {}

  /// `trimmed` is the log whose records the step would hide, if any. Errors: permission_denied; fenced once
  /// `adopt` has corrected the configuration.
  Task<Status> Permit(OpContext context, std::optional<LogId> trimmed);

 private:
  Task<Status> CheckStoresOnce(OpContext context);
  Task<Status> CheckLogIsOwn(OpContext context, LogId log);

  MetadataStore& meta_;
  Roots& roots_;
  const DeploymentRecord& opened_;
  Mutex mutex_;
  std::optional<Status> stores_match_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream
