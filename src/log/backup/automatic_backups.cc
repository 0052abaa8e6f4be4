#include "log/backup/automatic_backups.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/bucket_service.h"
#include "base/logging.h"
#include "base/try.h"
#include "format/catalog_records.h"
#include "log/backup/backup.h"
#include "log/holds/pins.h"

namespace lakestream {
namespace {

constexpr std::string_view kAutomaticPinPrefix = "auto-";
constexpr Duration kAutomaticBackupTimeout = std::chrono::minutes(30);
/// After this, an incomplete backup is abandoned.
constexpr Duration kAbandonedBackupAge = 2 * kAutomaticBackupTimeout;
constexpr Duration kDailyBackupAge = std::chrono::hours(24);
constexpr Duration kPruneTimeout = std::chrono::minutes(2);

std::optional<std::int64_t> BackupIdOfPin(const BackupPin& pin) {
  if (!pin.name.starts_with(kAutomaticPinPrefix)) return std::nullopt;
  return ParseDecimal(std::string_view(pin.name).substr(kAutomaticPinPrefix.size()));
}

/// Without `retention`, all of them.
Task<Status> ReleaseUnretained(MetadataStore& meta, OpContext context, const BackupRetention* retention) {
  LS_CO_ASSIGN(const std::vector<BackupPin> pins, co_await ListPins(meta, context));
  for (const BackupPin& pin : pins) {
    const std::optional<std::int64_t> id = BackupIdOfPin(pin);
    if (!id || (retention != nullptr && retention->Retains(*id))) continue;
    const Status released = co_await ReleasePin(meta, context, pin.name);
    if (released.code() != StatusCode::kNotFound) LS_CO_TRY(released);
  }
  co_return OkStatus();
}

/// Whether the backup is of metadata that a restore or a migration has replaced by this deployment's.
Task<Result<bool>> IsOfPredecessor(Runtime& runtime, const DeploymentOptions& options, OpContext context,
                                   BackupFolder& folder, StoredBackup backup) {
  if (!backup.complete) co_return false;
  const Result<bool> same_roots = co_await folder.HasTheseRoots(context, backup);
  const StatusCode code = same_roots.status().code();
  if (code == StatusCode::kNotFound || code == StatusCode::kCorrupt || code == StatusCode::kUnimplemented) {
    co_return false;
  }
  // It may be the newest, whose pin a failed request must not end.
  if (!same_roots.ok() || !*same_roots) co_return same_roots;
  LS_CO_ASSIGN(const StoreUrl url, StoreUrl::Parse(options.wal_url));
  LS_CO_ASSIGN(const std::unique_ptr<Root> wal, co_await Root::Open(runtime, url, options.s3, false));
  LS_CO_ASSIGN(const std::vector<std::string> markers, co_await wal->ListMarkers(context));
  co_return std::ranges::count(markers, OwnerMarkerKey(backup.owner_id)) == 0;
}

/// Metadata that has lost its roots to a restore must not write backups that the next restore would prefer.
Task<Status> CheckStillOwner(Runtime& runtime, const Deployment& deployment, OpContext context) {
  LS_CO_ASSIGN(const StoreUrl url, StoreUrl::Parse(deployment.options().wal_url));
  LS_CO_ASSIGN(const std::unique_ptr<Root> wal, co_await Root::Open(runtime, url, deployment.options().s3, false));
  const std::string marker = OwnerMarkerKey(deployment.record().owner_id);
  const Status found = (co_await wal->unguarded().Head(context, marker)).status();
  if (found.code() != StatusCode::kNotFound) co_return found;
  co_return PreconditionFailed("the root no longer has this deployment's owner marker").With("marker", marker);
}

Task<Status> PruneBackups(Runtime& runtime, Deployment& deployment, OpContext context, BackupFolder& folder) {
  // Before the listing, so that a pause in between makes nothing look abandoned.
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  LS_CO_ASSIGN(const std::vector<StoredBackup> listed, co_await folder.List(context));
  std::vector<StoredBackup> own;
  std::vector<std::int64_t> complete;
  for (const StoredBackup& backup : listed) {
    if (backup.owner_id != deployment.record().owner_id) {
      LS_CO_ASSIGN(const bool inherited,
                   co_await IsOfPredecessor(runtime, deployment.options(), context, folder, backup));
      if (!inherited) continue;
    }
    own.push_back(backup);
    if (backup.complete) complete.push_back(backup.id);
  }
  const BackupRetention retention(complete, now_ms);
  std::vector<std::string> keys;
  for (const StoredBackup& backup : own) {
    if (!retention.Retains(backup.id)) keys.insert(keys.end(), backup.keys.begin(), backup.keys.end());
  }
  // First, so that a bucket which refuses deletions cannot make pins pile up.
  LS_CO_TRY(co_await ReleaseUnretained(deployment.metadata(), context, &retention));
  co_return co_await folder.Delete(context, std::move(keys));
}

}  // namespace

BackupRetention::BackupRetention(const std::vector<std::int64_t>& complete, std::int64_t now_ms)
    : may_be_running_(now_ms - ToMillis(kAbandonedBackupAge)) {
  if (complete.empty()) return;
  kept_.insert(complete.back());
  const auto daily = std::ranges::upper_bound(complete, now_ms - ToMillis(kDailyBackupAge));
  if (daily != complete.end()) kept_.insert(*daily);
  if (complete.size() < 2) return;
  const std::int64_t second = complete[complete.size() - 2];
  kept_.insert(second);
  // One that began before it is not needed even if it still completes.
  may_be_running_ = std::max(may_be_running_, second);
}

Status CheckAutomaticBackups(const Deployment& deployment) {
  const DeploymentOptions& options = deployment.options();
  if (IsBucketUrl(options.metadata_url)) return PreconditionFailed("the metadata is in the bucket already");
  if (!deployment.supports_backup()) return PreconditionFailed("this metadata store cannot be backed up");
  if (options.read_only) return PreconditionFailed("the deployment was opened read-only");
  if (BackupFolder::UrlOf(options, deployment.id())) return OkStatus();
  return PreconditionFailed("automatic backups need both roots in buckets, and one below a prefix");
}

Task<Result<AutomaticBackupTimes>> ReadAutomaticBackupTimes(MetadataStore& meta, OpContext context) {
  LS_CO_ASSIGN(const std::vector<BackupPin> pins, co_await ListPins(meta, std::move(context)));
  AutomaticBackupTimes times;
  for (const BackupPin& pin : pins) {
    if (!BackupIdOfPin(pin)) continue;
    times.begun = pin.made_ms;
    if (!pin.running()) times.completed = pin.made_ms;
  }
  co_return times;
}

Task<Status> BackUpAutomatically(Runtime& runtime, Deployment& deployment, OpContext context) {
  const OpContext writing = context.WithDeadline(runtime.Now() + kAutomaticBackupTimeout);
  LS_CO_TRY(co_await CheckStillOwner(runtime, deployment, writing));
  LS_CO_ASSIGN(BackupFolder folder, co_await BackupFolder::Open(runtime, deployment.options(), deployment.id()));
  LS_CO_ASSIGN(const std::vector<StoredBackup> earlier, co_await folder.List(writing));
  StoredBackup next;
  next.owner_id = deployment.record().owner_id;
  // The newest must sort last, whatever another gateway's clock has said.
  next.id = std::max(ToMillis(runtime.clock.Wall()), earlier.empty() ? 0 : earlier.back().id + 1);
  const std::string pin = std::string(kAutomaticPinPrefix) + std::to_string(next.id);
  const Status written = (co_await BackUpUntilReleased(runtime, deployment, writing, folder.UrlOf(next), pin)).status();
  const Status pruned =
      co_await PruneBackups(runtime, deployment, context.WithDeadline(runtime.Now() + kPruneTimeout), folder);
  if (written.ok() && !pruned.ok() && pruned.code() != StatusCode::kCancelled) {
    LogMessage(LogLevel::kWarning, "old automatic backups were not deleted", pruned);
  }
  co_return written;
}

Task<Status> ReleaseAutomaticPins(MetadataStore& meta, OpContext context) {
  return ReleaseUnretained(meta, std::move(context), nullptr);
}

}  // namespace lakestream
