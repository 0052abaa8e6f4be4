#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "format/backup_pins.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/backup/manifest.h"
#include "log/backup/temporary_folder.h"
#include "log/deployment/deployment.h"
#include "runtime/runtime.h"

namespace lakestream {

struct BackupReport {
  std::uint64_t records = 0;
  std::uint64_t bytes = 0;            ///< of the copy's file
  std::int64_t made_ms = 0;           ///< everything acknowledged before this is in the copy
  std::int64_t usable_until_ms = 0;   ///< from then on, objects that the copy names may be gone
  std::optional<BackupPin> pin;
  Status unpinned;                    ///< why there is no pin
};

/// Copies the metadata of a deployment into a new folder, as one snapshot, while others go on writing. The folder is
/// durable and checked when it gets its name; before, "{folder}.partial" holds it. Objects are not copied. `config`:
/// the text of the deployment's configuration, where it has one, to be kept with the copy unless it holds a password.
/// `folder` may also be an s3:// URL.
/// The objects that the copy references are pinned for 24 hours, or for the grace period if that is longer. If they
/// cannot be pinned the backup fails, unless the deployment is read-only or the grace period alone gives 24 hours.
/// Errors: already_exists (there is something at `folder`), unimplemented (no copies of this metadata store), corrupt
/// (what was copied is damaged), fenced (the metadata was moved away), unavailable, resource_exhausted.
Task<Result<BackupReport>> BackUpMetadata(Runtime& runtime, Deployment& deployment, OpContext context,
                                          std::string folder, std::optional<std::string> config);

/// The same with a pin of this name that stays until it is released, and whose size is not measured. It fails if the
/// objects cannot be pinned. `inspect` gets the path of the finished copy, on the blocking pool.
Task<Result<BackupReport>> BackUpUntilReleased(Runtime& runtime, Deployment& deployment, OpContext context,
                                               std::string folder, std::string pin_name,
                                               std::function<void(const std::string&)> inspect);

/// Blocks. Creates the folder in which an automatic backup is prepared, and removes those that killed gateways have left.
Status CreateAutomaticFolder(TemporaryFolder& folder, const DeploymentOptions& options);

/// Describes the deployment as it is now. The caller adds the time, the records and the pin.
BackupManifest ManifestOf(const Deployment& deployment);

}  // namespace lakestream
