#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <vector>

#include "log/backup/backup_folder.h"
#include "log/deployment/deployment.h"

// Backups that gateways write beside the roots (docs/adr/0057-automatic-backups.md). Any number of processes may try at
// once.

namespace lakestream {

/// Why the deployment cannot have them, if so.
Status CheckAutomaticBackups(const Deployment& deployment);

/// When the newest one began or was last brought up to date, in milliseconds since the Unix epoch.
struct AutomaticBackupTimes {
  std::optional<std::int64_t> begun;
  std::optional<std::int64_t> completed;  ///< of those that have been copied
  bool copying = false;                   ///< a live process is still reading the metadata for the newest

  /// `changed_ms`: when something happened that a backup should soon include.
  bool IsDue(std::int64_t now_ms, Duration interval, std::int64_t changed_ms) const;
};
Task<Result<AutomaticBackupTimes>> ReadAutomaticBackupTimes(MetadataStore& meta, OpContext context);

/// Writes one, adds the changes to the newest, or finds that up to date. Whether or not that succeeds, it then releases
/// and deletes those that are no longer needed. A failure of that step is only logged.
/// Returns false, and does nothing, if another process has the BackupClaim, or AutomaticBackupTimes::begun has changed.
Task<Result<bool>> BackUpAutomatically(Runtime& runtime, Deployment& deployment, OpContext context, Duration interval,
                                       std::optional<std::int64_t> begun);

/// Their pins never expire, so this must follow when they are turned off.
Task<Status> ReleaseAutomaticPins(MetadataStore& meta, OpContext context);

/// Which backups and pins are retained, by ID.
class BackupRetention {
 public:
  /// `complete`: the IDs of the deployment's complete backups, in ascending order.
  BackupRetention(const std::vector<std::int64_t>& complete, std::int64_t now_ms);
  bool Retains(std::int64_t id) const { return kept_.contains(id) || id >= may_be_running_; }

 private:
  std::set<std::int64_t> kept_;
  std::int64_t may_be_running_;
};

}  // namespace lakestream
