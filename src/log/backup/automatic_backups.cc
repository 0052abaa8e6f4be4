#include "log/backup/automatic_backups.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstdlib>
#include <string>
#include <utility>

#include "base/bucket_service.h"
#include "base/logging.h"
#include "base/try.h"
#include "format/catalog_records.h"
#include "log/backup/backup.h"
#include "log/backup/backup_changes.h"
#include "log/backup/backup_claim.h"
#include "log/deployment/sign_of_life.h"
#include "log/holds/holds.h"
#include "log/holds/pins.h"
#include "log/writer/wal_name.h"

namespace lakestream {
namespace {

constexpr std::string_view kAutomaticPinPrefix = "auto-";
/// Followed by the backup's ID, the number of its file of changes, and the time. An earlier release leaves these alone.
constexpr std::string_view kChangesPinPrefix = "autochanges-";
/// A backup that has gained changes is replaced at this age, since its pins keep what has been deleted meanwhile.
constexpr Duration kMaxChangedBackupAge = std::chrono::hours(4);
constexpr std::int64_t kMaxBackupChanges = 48;
/// Below this size, a copy costs no more than the changes would, and every release can restore it.
constexpr std::int64_t kMinChangedBackupBytes = std::int64_t{1} << 20;
/// Between a backup and the next one that a new topic or a gateway's start causes.
constexpr Duration kMinBackupGap = std::chrono::seconds(30);
constexpr Duration kAutomaticBackupTimeout = std::chrono::minutes(30);
/// After this, an incomplete backup is abandoned.
constexpr Duration kAbandonedBackupAge = 2 * kAutomaticBackupTimeout;
constexpr Duration kDailyBackupAge = std::chrono::hours(24);
constexpr Duration kPruneTimeout = std::chrono::minutes(2);
/// Each has a pin, and a hold that a wrong clock has dated ahead must not use them all up.
constexpr std::size_t kMaxHeldBackups = kMaxBackupPins / 3;

std::optional<std::int64_t> BackupIdOfPin(const BackupPin& pin) {
  if (!pin.name.starts_with(kAutomaticPinPrefix)) return std::nullopt;
  return ParseDecimal(std::string_view(pin.name).substr(kAutomaticPinPrefix.size()));
}

struct ChangesPin {
  std::int64_t backup = 0;
  std::int64_t number = 0;

  std::string Name(std::int64_t now_ms) const {
    return fmt::format("{}{}-{}-{}", kChangesPinPrefix, backup, number, now_ms);
  }

  static std::optional<ChangesPin> Of(const BackupPin& pin) {
    if (!pin.name.starts_with(kChangesPinPrefix)) return std::nullopt;
    ChangesPin parsed;
    const char* const end = pin.name.data() + pin.name.size();
    const char* const dash = std::from_chars(pin.name.data() + kChangesPinPrefix.size(), end, parsed.backup).ptr;
    if (dash != end) std::from_chars(dash + 1, end, parsed.number);
    return parsed;
  }
};

/// Releases the pins of automatic backups, except those that `keep` accepts.
Task<Status> ReleaseUnretained(MetadataStore& meta, OpContext context, std::function<bool(const BackupPin&)> keep) {
  LS_CO_ASSIGN(const std::vector<BackupPin> pins, co_await ListPins(meta, context));
  for (const BackupPin& pin : pins) {
    if ((!BackupIdOfPin(pin) && !ChangesPin::Of(pin)) || keep(pin)) continue;
    const Status released = co_await ReleasePin(meta, context, pin.name);
    if (released.code() != StatusCode::kNotFound) LS_CO_TRY(released);
  }
  co_return OkStatus();
}

/// Whether the backup and each of its files of changes still has its pin.
bool IsPinned(const StoredBackup& backup, const std::vector<BackupPin>& pins) {
  std::set<std::int64_t> numbers;
  for (const BackupPin& pin : pins) {
    const std::optional<ChangesPin> changes = ChangesPin::Of(pin);
    if (pin.running()) continue;
    if (BackupIdOfPin(pin) == backup.id) numbers.insert(0);
    if (changes && changes->backup == backup.id && changes->number <= backup.changes) numbers.insert(changes->number);
  }
  return std::ssize(numbers) == backup.changes + 1;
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

/// Those of the `complete` backups that a hold found when it was added.
Task<Result<std::set<std::int64_t>>> FindHeldBackups(MetadataStore& meta, OpContext context,
                                                     std::vector<std::int64_t> complete) {
  LS_CO_ASSIGN(const std::vector<CollectionHold> holds, co_await ListHolds(meta, std::move(context)));
  std::int64_t latest_ms = 0;
  for (const CollectionHold& hold : holds) latest_ms = std::max(latest_ms, hold.created_ms);
  std::set<std::int64_t> held;
  for (const std::int64_t id : complete) {
    if (id <= latest_ms && held.size() < kMaxHeldBackups) held.insert(id);
  }
  co_return held;
}

/// `current`: the newest backup has just been brought up to date.
Task<Status> PruneBackups(Runtime& runtime, Deployment& deployment, OpContext context, BackupFolder& folder,
                          bool current) {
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
  LS_CO_ASSIGN(const std::set<std::int64_t> held, co_await FindHeldBackups(deployment.metadata(), context, complete));
  // Otherwise the backup before the last change of an idle deployment would keep deleted records for good.
  if (current && complete.size() > 1 && now_ms - complete.back() > ToMillis(kDailyBackupAge)) {
    complete.erase(complete.begin(), complete.end() - 1);
  }
  const BackupRetention retention(complete, now_ms);
  const std::int64_t newest = complete.empty() ? 0 : complete.back();
  std::int64_t newest_changes = 0;
  std::vector<std::string> keys;
  for (const StoredBackup& backup : own) {
    if (backup.id == newest) newest_changes = backup.changes;
    if (held.contains(backup.id)) continue;
    for (const std::string& key : backup.keys) {
      const bool whole = key.ends_with(kBackupManifestFile) || key.ends_with(kBackupMetadataFile);
      const bool old_summary = key >= backup.SummaryKey(0) && key < backup.SummaryKey(backup.changes);
      if (!retention.Retains(backup.id) || old_summary || (!whole && backup.id < newest)) keys.push_back(key);
    }
  }
  const std::function<bool(const BackupPin&)> keep = [&](const BackupPin& pin) {
    const std::optional<ChangesPin> changes = ChangesPin::Of(pin);
    const std::int64_t id = BackupIdOfPin(pin).value_or(0);
    if (!changes) return retention.Retains(id) || held.contains(id);
    // The changes of a held backup need no pins, since they are deleted when the hold ends.
    if (changes->backup != newest) return changes->backup > newest;
    return changes->number <= newest_changes || now_ms - pin.made_ms < ToMillis(kAbandonedBackupAge);
  };
  // First, so that a bucket which refuses deletions cannot make pins pile up.
  LS_CO_TRY(co_await ReleaseUnretained(deployment.metadata(), context, keep));
  co_return co_await folder.Delete(context, std::move(keys));
}

/// Stands in for the new backup by which a restore of any release, and the other gateways, would tell that the
/// deployment is alive: a WAL object without entries.
Task<Status> NoteUpToDate(Runtime& runtime, Deployment& deployment, OpContext context, std::int64_t checked_ms) {
  const WallTime now = runtime.clock.Wall();
  const std::string name = WalObjectName(now, UuidInOrder(now, runtime.random.Uuid()), false);
  const BufferChain bytes(Buffer::CopyOf(kSignOfLifeObject));
  LS_CO_TRY(co_await deployment.wal().Put(context, name, bytes, PutMode::kCreate));
  const std::string key(kBackupCheckKey);
  const Buffer time(std::to_string(checked_ms));
  co_return (co_await deployment.metadata().Put(context, Partition::OfKey(key), key, time)).status();
}

/// Brings the newest backup up to date without a new copy. Returns false if that is not possible, or a copy is due.
Task<Result<bool>> UpdateNewest(Runtime& runtime, Deployment& deployment, OpContext context, BackupFolder& folder,
                                StoredBackup newest, std::uint32_t holds) {
  if (newest.damaged) {
    LogMessage(LogLevel::kWarning, "the newest automatic backup is replaced by a new copy",
               Corrupt("one of its files is missing or was overwritten").With("backup", newest.Name()));
    co_return false;
  }
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  const bool old = now_ms - newest.id > ToMillis(kMaxChangedBackupAge);
  if (old && newest.changes > 0) co_return false;
  LS_CO_ASSIGN(const std::vector<BackupPin> pins, co_await ListPins(deployment.metadata(), context));
  if (!IsPinned(newest, pins)) co_return false;
  const Result<bool> same_roots = co_await folder.HasTheseRoots(context, newest);
  if (!same_roots.ok() || !*same_roots) co_return false;
  LS_CO_ASSIGN(std::optional<BackupSummary> summary,
               co_await BackupSummary::Fetch(context, folder, newest.SummaryKey(newest.changes)));
  // A new hold keeps this backup as it is now, so later changes go to another.
  if (!summary || summary->holds != holds) co_return false;
  bool changed = false;
  const RangeReading compare = [&](RangeReader& store) {
    LS_ASSIGN(changed, summary->ranges.HasChanged(store));
    return OkStatus();
  };
  LS_CO_TRY(co_await deployment.ReadMetadataRanges(context, compare));
  if (changed) {
    const bool full = newest.changes >= kMaxBackupChanges || newest.changed_bytes >= newest.bytes;
    if (old || full || newest.bytes < kMinChangedBackupBytes) co_return false;
    const std::string pin = ChangesPin{newest.id, newest.changes + 1}.Name(now_ms);
    const Status added = co_await AppendBackupChanges(runtime, deployment, context, folder, newest, *summary, pin);
    if (added.code() == StatusCode::kAlreadyExists) co_return true;
    LS_CO_TRY(added);
  }
  LS_CO_TRY(co_await NoteUpToDate(runtime, deployment, context, now_ms));
  co_return true;
}

Task<Status> WriteNewest(Runtime& runtime, Deployment& deployment, OpContext context, BackupFolder& folder) {
  LS_CO_ASSIGN(const std::vector<StoredBackup> earlier, co_await folder.List(context));
  LS_CO_ASSIGN(const std::uint32_t holds, co_await ReadHoldsDigest(deployment.metadata(), context));
  const auto newest = std::find_if(earlier.rbegin(), earlier.rend(), [&](const StoredBackup& backup) {
    return backup.complete && backup.owner_id == deployment.record().owner_id;
  });
  if (newest != earlier.rend()) {
    LS_CO_ASSIGN(const bool updated, co_await UpdateNewest(runtime, deployment, context, folder, *newest, holds));
    if (updated) co_return OkStatus();
  }
  StoredBackup next;
  next.owner_id = deployment.record().owner_id;
  // The newest must sort last, whatever another gateway's clock has said.
  next.id = std::max(ToMillis(runtime.clock.Wall()), earlier.empty() ? 0 : earlier.back().id + 1);
  const std::string pin = std::string(kAutomaticPinPrefix) + std::to_string(next.id);
  std::optional<BackupSummary> summary;
  const std::function<void(const std::string&)> describe = [&](const std::string& file) {
    summary = BackupSummary::OfCopy(file, holds);
  };
  LS_CO_TRY((co_await BackUpUntilReleased(runtime, deployment, context, folder.UrlOf(next), pin, describe)).status());
  // Without it the next backup is a copy too.
  if (summary) (void)co_await summary->Store(context, folder, next.SummaryKey(0));
  // A check by a clock that was ahead would make every later backup due at once.
  const std::string check(kBackupCheckKey);
  (void)co_await deployment.metadata().Delete(context, Partition::OfKey(check), check);
  co_return OkStatus();
}

Task<Result<bool>> BackUpUnlessDone(Runtime& runtime, Deployment& deployment, OpContext context,
                                    std::optional<std::int64_t> begun) {
  const OpContext writing = context.WithDeadline(runtime.Now() + kAutomaticBackupTimeout);
  // Another process may have made the backup, and released its claim, since the caller found it due.
  LS_CO_ASSIGN(const AutomaticBackupTimes times, co_await ReadAutomaticBackupTimes(deployment.metadata(), writing));
  if (times.begun != begun) co_return false;
  LS_CO_ASSIGN(BackupFolder folder, co_await BackupFolder::Open(runtime, deployment.options(), deployment.id()));
  Status written = co_await WriteNewest(runtime, deployment, writing, folder);
  // Another gateway's newer copy ends this backup's pin. The second attempt brings that copy up to date.
  if (written.code() == StatusCode::kPreconditionFailed) {
    LogMessage(LogLevel::kInfo, "the automatic backup starts again", written);
    LS_CO_TRY(co_await CheckStillOwner(runtime, deployment, writing));
    written = co_await WriteNewest(runtime, deployment, writing, folder);
  }
  const Status pruned = co_await PruneBackups(runtime, deployment, context.WithDeadline(runtime.Now() + kPruneTimeout),
                                              folder, written.ok());
  if (written.ok() && !pruned.ok() && pruned.code() != StatusCode::kCancelled) {
    LogMessage(LogLevel::kWarning, "old automatic backups were not deleted", pruned);
  }
  LS_CO_TRY(written);
  co_return true;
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

bool AutomaticBackupTimes::IsDue(std::int64_t now_ms, Duration interval, std::int64_t changed_ms) const {
  if (!begun) return true;
  // A backup from the future, by another gateway's clock, must not hold up the next one.
  const std::int64_t age_ms = std::abs(now_ms - *begun);
  if (copying) return age_ms >= kMaxBackupWaitIntervals * ToMillis(interval);
  return age_ms >= ToMillis(interval) || (*begun < changed_ms && age_ms >= ToMillis(kMinBackupGap));
}

Task<Result<AutomaticBackupTimes>> ReadAutomaticBackupTimes(MetadataStore& meta, OpContext context) {
  LS_CO_ASSIGN(const std::vector<BackupPin> pins, co_await ListPins(meta, context));
  const std::string key(kBackupCheckKey);
  LS_CO_ASSIGN(const ReadAnswer check, co_await meta.Get(context, Partition::OfKey(key), key));
  AutomaticBackupTimes times;
  const BackupPin* newest = nullptr;
  for (const BackupPin& pin : pins) {
    if (BackupIdOfPin(pin) || ChangesPin::Of(pin)) newest = &pin;
    if (BackupIdOfPin(pin) && !pin.running()) times.completed = pin.made_ms;
  }
  if (newest != nullptr) times.begun = newest->made_ms;
  if (newest != nullptr && newest->running()) {
    LS_CO_ASSIGN(times.copying, co_await IsPinOwnerAlive(meta, context, newest->name));
  }
  // A check says nothing once the backup that it was of has lost its pin.
  const std::optional<std::int64_t> checked = check ? ParseDecimal(check->value.text()) : std::nullopt;
  if (checked && times.completed && *checked > *times.completed) {
    times.completed = checked;
    times.begun = std::max(times.begun, checked);
  }
  co_return times;
}

Task<Result<bool>> BackUpAutomatically(Runtime& runtime, Deployment& deployment, OpContext context, Duration interval,
                                       std::optional<std::int64_t> begun) {
  // Before the claim, so that a process which cannot reach the bucket delays no other.
  const OpContext checking = context.WithDeadline(runtime.Now() + kAutomaticBackupTimeout);
  LS_CO_TRY(co_await CheckStillOwner(runtime, deployment, checking));
  BackupClaim claim(runtime, deployment.metadata(), deployment.sessions());
  Result<bool> made = co_await claim.Acquire(context, interval);
  if (made.ok() && *made) made = co_await BackUpUnlessDone(runtime, deployment, context, begun);
  co_await claim.Release();
  co_return made;
}

Task<Status> ReleaseAutomaticPins(MetadataStore& meta, OpContext context) {
  return ReleaseUnretained(meta, std::move(context), [](const BackupPin&) { return false; });
}

}  // namespace lakestream
