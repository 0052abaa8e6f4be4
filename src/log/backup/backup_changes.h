// The files that an automatic backup gains while the deployment changes (docs/format/backup.md).
#pragma once

#include <optional>
#include <string>

#include "log/backup/backup_folder.h"
#include "log/deployment/deployment.h"
#include "meta/record_ranges.h"

namespace lakestream {

/// The start of the last comparison that left the newest backup up to date, in decimal milliseconds.
inline constexpr std::string_view kBackupCheckKey = "/lakestream/gateway/backup-check";

/// What the next backup needs to know of the last.
struct BackupSummary {
  /// Of the holds. They share a record with the pins, which every backup changes, so that record is not compared.
  std::uint32_t holds = 0;
  RangeSummary ranges;

  /// Blocks. Describes a copy of the metadata. Nothing if the store's changes cannot be copied.
  static std::optional<BackupSummary> OfCopy(const std::string& file, std::uint32_t holds);
  /// Nothing if it is missing or damaged.
  static Task<Result<std::optional<BackupSummary>>> Fetch(OpContext context, BackupFolder& folder, std::string key);
  Task<Status> Store(OpContext context, BackupFolder& folder, std::string key) const;
};

/// Read it before the records that a summary describes.
Task<Result<std::uint32_t>> ReadHoldsDigest(MetadataStore& meta, OpContext context);

/// Uploads what has changed since `summary` as the backup's next file, under a pin of this name, and the new summary.
/// Errors: already_exists (another gateway has just done so), and the stores'.
Task<Status> AppendBackupChanges(Runtime& runtime, Deployment& deployment, OpContext context, BackupFolder& folder,
                                 StoredBackup backup, BackupSummary summary, std::string pin_name);

/// Brings a backup that was downloaded into `directory` up to date. Errors: corrupt, and the store's.
Task<Status> ApplyBackupChanges(Runtime& runtime, OpContext context, LatestBackup backup, RemoteOptions options,
                                std::string directory);

}  // namespace lakestream
