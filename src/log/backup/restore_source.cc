#include "log/backup/restore_source.h"

#include <functional>
#include <memory>
#include <utility>

#include "base/bucket_service.h"
#include "base/try.h"
#include "log/backup/backup_changes.h"
#include "log/backup/backup_folder.h"
#include "log/backup/bucket_backup.h"
#include "log/backup/manifest.h"
#include "log/backup/snapshot_pin.h"
#include "log/deployment/journal_factory.h"
#include "runtime/posix/new_folder.h"

namespace lakestream {
namespace {

/// Makes `directory`/journal a backup of what is intact.
Task<Result<JournalExport>> BackUpJournal(Runtime& runtime, const DeploymentOptions& target, std::string directory) {
  LS_CO_ASSIGN(const std::unique_ptr<NewFolder> backup, NewFolder::Begin(directory + "/journal"));
  const std::string file = backup->partial() + "/" + std::string(kBackupMetadataFile);
  LS_CO_ASSIGN(const JournalExport exported, co_await ExportBucketMetadata(runtime, target, directory, file));
  const std::function<Status()> finish = [&]() -> Status {
    LS_ASSIGN(const SnapshotReferences references, ReadSnapshotReferences(file));
    BackupManifest manifest;
    manifest.made_ms = exported.made_ms;
    manifest.grace_ms = ToMillis(target.times.grace);
    manifest.records = references.records;
    LS_TRY(backup->WriteFile(kBackupManifestFile, EncodeBackupManifest(manifest)));
    return backup->Finish();
  };
  LS_CO_TRY(co_await RunBlocking(runtime, finish));
  co_return exported;
}

Status CheckReplaceable(const JournalInspection& journal, const DeploymentOptions& target, bool force) {
  if (journal.state == JournalState::kInUse) {
    return AlreadyExists("there is metadata here; move it away first").With("metadata", target.metadata_url);
  }
  if (!journal.holder || force) return OkStatus();
  return PreconditionFailed(
             "the journal's holder may be alive, and then has everything; run \"lakestream fsck\" on its machine, "
             "which makes it repair the journal, or pass --force if it is gone, which loses the changes after the "
             "damage")
      .With("holder", *journal.holder);
}

Status CheckUsable(const LatestBackup& latest, bool force, bool is_copy) {
  if (latest.of_original && !is_copy) {
    return NotFound("the automatic backups are of other roots; if these are a copy of those, add --adopt-copy");
  }
  if (!latest.last_activity || force || is_copy) return OkStatus();
  return PreconditionFailed(
             "the deployment has written to its bucket recently, and may still be running; stop all its processes, "
             "and pass --force, which takes its metadata back to the backup's time")
      .With("seconds_ago", ToMillis(*latest.last_activity) / 1000);
}

}  // namespace

Task<Result<RestoreSource>> FetchLatest(Runtime& runtime, OpContext context, DeploymentOptions target, bool force,
                                        bool is_copy, std::string directory) {
  RestoreSource source;
  const Result<LatestBackup> latest = co_await FindLatestBackup(runtime, context, target);
  if (IsBucketUrl(target.metadata_url)) {
    LS_CO_ASSIGN(const JournalInspection journal, co_await InspectJournal(runtime, target));
    if (!is_copy) LS_CO_TRY(CheckReplaceable(journal, target, force));
    source.replaces_journal = journal.state != JournalState::kVacant;
    const Result<JournalExport> intact = co_await BackUpJournal(runtime, target, directory);
    if (intact.status().code() != StatusCode::kNotFound) LS_CO_TRY(intact.status());
    if (intact.ok() && (!latest.ok() || (intact->has_entries && intact->made_ms >= latest->id))) {
      source.folder = directory + "/journal";
      source.lost_entries = intact->lost_entries;
      co_return source;
    }
    if (source.replaces_journal && latest.status().code() == StatusCode::kNotFound) {
      co_return intact.status().With("remedy",
                                     "move the metadata's prefix away, but not the two roots, and restore a backup");
    }
  }
  LS_CO_TRY(latest.status());
  LS_CO_TRY(CheckUsable(*latest, force, is_copy));
  LS_CO_TRY(co_await DownloadBackup(runtime, context, latest->url, target.s3, directory));
  if (latest->changes > 0) LS_CO_TRY(co_await ApplyBackupChanges(runtime, context, *latest, target.s3, directory));
  source.folder = std::move(directory);
  co_return source;
}

}  // namespace lakestream
