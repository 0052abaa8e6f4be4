#include "server/backups/backup_service.h"

#include <algorithm>
#include <string>

#include "api/engine_access.h"
#include "base/logging.h"
#include "base/try.h"
#include "format/automatic_backups_mark.h"
#include "format/catalog_records.h"
#include "log/backup/automatic_backups.h"
#include "server/core/metric_sink.h"
#include "server/core/settings.h"

namespace lakestream::server {
namespace {

constexpr Duration kBackupPoll = std::chrono::seconds(10);
constexpr Duration kBackupRetry = std::chrono::minutes(1);
constexpr Duration kBackupReadTimeout = std::chrono::seconds(30);
constexpr Duration kMinOverdueBackup = std::chrono::minutes(15);

}  // namespace

BackupService::BackupService(GatewayContext& gateway)
    : runtime_(gateway.runtime),
      deployment_(DeploymentOf(gateway.catalog)),
      interval_(gateway.settings.Millis("backup.interval.ms")),
      changed_ms_(NowMs()),
      newest_ms_(NowMs()),
      obstacles_(runtime_, deployment_.metadata()),
      work_(gateway.runtime) {
  const Status possible = CheckAutomaticBackups(deployment_);
  gateway.settings.SetDefaultBool("backup.enable", possible.ok() && HasAutomaticBackups(deployment_.record()));
  const bool wanted = gateway.settings.Bool("backup.enable");
  if (wanted && !possible.ok()) LogMessage(LogLevel::kWarning, "backup.enable has no effect", possible);
  enabled_ = wanted && possible.ok();
}

Task<Status> BackupService::Start(OpContext /*context*/) {
  const auto pass = [this](OpContext each) { return Pass(std::move(each)); };
  if (enabled_) {
    work_.Spawn(Repeat(runtime_, work_.context(), Duration::zero(), pass));
    work_.Spawn(ReportObstacles());
  } else if (deployment_.supports_backup() && !deployment_.options().read_only) {
    work_.Spawn(ReleasePins(work_.context()));
  }
  co_return OkStatus();
}

Task<void> BackupService::ReleasePins(OpContext context) {
  while (true) {
    const OpContext brief = context.WithDeadline(runtime_.Now() + kBackupReadTimeout);
    const Status released = co_await ReleaseAutomaticPins(deployment_.metadata(), brief);
    if (released.ok()) co_return;
    const Status slept = co_await SleepFor(runtime_, context, kBackupRetry);
    if (!slept.ok()) co_return;
  }
}

Task<Result<bool>> BackupService::IsDue(OpContext context) {
  MetadataStore& meta = deployment_.metadata();
  // Salvage cannot name a topic that no backup knows.
  const std::string key(kLogIdGeneratorKey);
  LS_CO_ASSIGN(const ReadAnswer log_ids, co_await meta.Get(context, Partition::OfKey(key), key));
  const std::int64_t version = log_ids ? log_ids->version : -1;
  if (log_ids_version_.value_or(version) != version) changed_ms_ = NowMs();
  log_ids_version_ = version;

  LS_CO_ASSIGN(const AutomaticBackupTimes times, co_await ReadAutomaticBackupTimes(meta, context));
  begun_ms_ = times.begun;
  if (times.completed.value_or(0) > failed_ms_) failed_ = false;
  if (!failed_) obstacles_.Note("backup", std::nullopt, OkStatus());
  // An upload with an unknown outcome leaves its pin.
  if (times.completed && !failed_) {
    newest_ms_ = *times.completed;
    deployment_.NoteBackup(WallTimeFromMillis(*times.completed));
  }
  co_return failed_ || times.IsDue(NowMs(), interval_, changed_ms_);
}

Task<Duration> BackupService::Pass(OpContext context) {
  const Duration poll = std::min(kBackupPoll, interval_);
  const Result<bool> due = co_await IsDue(context.WithDeadline(runtime_.Now() + kBackupReadTimeout));
  // Other metrics report a metadata store that is down, and the age of the backup keeps growing.
  if (!due.ok() || !*due) co_return poll;
  const std::int64_t began_ms = NowMs();
  const Result<bool> made = co_await BackUpAutomatically(runtime_, deployment_, context, interval_, begun_ms_);
  if (work_.stopping() || (made.ok() && !*made)) co_return poll;
  const Status written = made.status();
  failed_ = !written.ok();
  obstacles_.Note("backup", std::nullopt, written);
  if (written.ok()) {
    newest_ms_ = began_ms;
    deployment_.NoteBackup(WallTimeFromMillis(began_ms));
    co_return poll;
  }
  failed_ms_ = NowMs();
  LogMessage(LogLevel::kWarning, "the automatic backup failed", written);
  co_return std::min(kBackupRetry, interval_);
}

void BackupService::Collect(MetricSink& sink) const {
  const std::int64_t age_ms = enabled_ ? std::max<std::int64_t>(NowMs() - newest_ms_, 0) : 0;
  const bool overdue = age_ms > ToMillis(std::max(3 * interval_, kMinOverdueBackup));
  sink.Gauge("lakestream_gateway_backup_age_seconds", "Time since the newest automatic backup; 0 if they are off.",
             static_cast<double>(age_ms) / 1000);
  sink.Gauge("lakestream_gateway_backup_failing", "1 if the last automatic backup failed, or the next is long overdue.",
             failed_ || overdue ? 1 : 0);
}

}  // namespace lakestream::server
