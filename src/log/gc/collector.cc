#include "log/gc/collector.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/try.h"
#include "format/deployment_record.h"
#include "log/catalog/catalog_sweep.h"
#include "log/gc/collection_pass.h"
#include "log/gc/explanation.h"
#include "log/holds/holds.h"
#include "log/holds/pins.h"
#include "log/obstacles/obstacles.h"

namespace lakestream {

namespace {

constexpr int kMaxDeletesAtOnce = 1000;

Status CheckOptions(const CollectorOptions& options) {
  if (options.grace <= Duration::zero()) return InvalidArgument("grace must be positive");
  if (options.deletes_per_second < 1) return InvalidArgument("deletes_per_second must be at least 1");
  if (options.deletes_at_once < 1 || options.deletes_at_once > kMaxDeletesAtOnce) {
    return InvalidArgument("deletes_at_once must be between 1 and 1000");
  }
  if (options.lists_at_once < 1) return InvalidArgument("lists_at_once must be at least 1");
  return OkStatus();
}

struct CollectionObstacle {
  Status why;
  std::optional<ObstacleCause> cause = std::nullopt;
};

CollectionObstacle ObstacleOfPass(const CollectionReport& report, const SweepSchedule& sweeps) {
  if (!report.deletion_status.ok()) return {report.deletion_status};
  if (!report.sweep_status.ok()) return {report.sweep_status};
  if (report.sweep.held > 0 && sweeps.overdue()) {
    const Status why = Unavailable("a deleted stream keeps its space until a stalled process that writes to it continues or ends");
    return {why.With("stream", sweeps.overdue()->ToString()), ObstacleCause::kLate};
  }
  if (!report.holds.empty() && report.wal.garbage.objects + report.compacted.garbage.objects > 0) {
    return {Unavailable("a hold keeps garbage from being deleted").With("hold", report.holds.front()), ObstacleCause::kHeld};
  }
  if (report.running_backup.empty()) return {};
  return {Unavailable("a running backup keeps garbage from being deleted").With("pin", report.running_backup),
          ObstacleCause::kLate};
}

/// Checks again what the last pass waited for, since the next one may be hours away.
Task<void> RefreshWaits(CollectorParts parts, OpContext context, SweepSchedule* sweeps, CollectionReport* report) {
  if (!report->holds.empty()) {
    const Result<std::vector<CollectionHold>> holds = co_await ListHolds(parts.meta, context);
    if (holds.ok()) {
      report->holds.clear();
      for (const CollectionHold& hold : *holds) report->holds.push_back(hold.name);
    }
  }
  if (!report->running_backup.empty()) {
    const Result<std::vector<BackupPin>> pins = co_await ListPins(parts.meta, context);
    const auto runs = [report](const BackupPin& pin) { return pin.name == report->running_backup && pin.running(); };
    if (pins.ok() && std::ranges::none_of(*pins, runs)) report->running_backup.clear();
  }
  if (report->sweep.held > 0 || !report->sweep_status.ok()) {
    CatalogSweep sweep(CatalogAccess(parts.runtime, parts.meta), sweeps);
    const Result<SweepReport> swept = co_await sweep.Run(context, std::nullopt);
    report->sweep_status = swept.status();
    if (swept.ok()) report->sweep = *swept;
  }
}

}  // namespace

Duration WaitOfShortGrace(Duration grace) {
  return ToMillis(grace) == kDefaultShortGraceMs ? std::chrono::seconds(5) : grace;
}

std::string_view CollectedOutcomeName(CollectedOutcome outcome) {
  switch (outcome) {
    case CollectedOutcome::kWouldBeDeleted: return "would be deleted";
    case CollectedOutcome::kDeleting: return "deleting";
    case CollectedOutcome::kDeleted: return "deleted";
    case CollectedOutcome::kUnknown: break;
  }
  return "unknown";
}

Task<Result<CollectorOptions>> Collector::CurrentOptions(OpContext context) const {
  LS_CO_TRY(CheckOptions(options_));
  if (!options_.allow_short_grace) co_return options_;
  const std::string key(kDeploymentKey);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await parts_.meta.Get(std::move(context), Partition::OfKey(key), key));
  if (!stored) co_return options_;
  LS_CO_ASSIGN(const DeploymentRecord record, DecodeDeploymentRecord(stored->value.text()));
  const Duration grace = std::chrono::milliseconds(GraceMsAt(record, ToMillis(parts_.runtime.clock.Wall())));
  if (grace >= options_.grace) co_return options_;
  co_return WithShortGrace(options_, grace);
}

Task<Result<CollectionReport>> Collector::Pass(OpContext context, CollectionObserver observer) {
  LS_CO_ASSIGN(const CollectorOptions options, co_await CurrentOptions(context));
  CollectionPass pass(parts_, options, std::move(context), std::move(observer), /*dry_run=*/false);
  Task<Result<CollectionReport>> run = pass.Run();
  co_return co_await run;
}

Task<Result<std::optional<CollectionReport>>> Collector::PassIfDue(OpContext context, CollectionObserver observer,
                                                                   bool wal_only) {
  const Result<std::optional<CollectionReport>> made = co_await ClaimAndPass(context, std::move(observer), wal_only);
  if (obstacles_ == nullptr) co_return made;
  if (made.ok() && *made) {
    last_report_ = **made;
  } else if (made.ok()) {
    co_await RefreshWaits(parts_, context, sweeps_.get(), &last_report_);
  }
  const CollectionObstacle obstacle = made.ok() ? ObstacleOfPass(last_report_, *sweeps_) : CollectionObstacle{made.status()};
  obstacles_->Note("collection", std::nullopt, obstacle.why, obstacle.cause);
  co_return made;
}

Task<Result<std::optional<CollectionReport>>> Collector::ClaimAndPass(OpContext context, CollectionObserver observer,
                                                                      bool wal_only) {
  LS_CO_ASSIGN(const CollectorOptions options, co_await CurrentOptions(context));
  std::optional<CollectionReport> report;
  CollectionPass pass(parts_, options, context, std::move(observer), /*dry_run=*/false);
  if (sweeps_ == nullptr) {
    LS_CO_ASSIGN(const CandidateBase base, co_await ReadCandidateBase(parts_.meta, context));
    sweeps_ = std::make_shared<SweepSchedule>();
    if (base.result) sweeps_->ContinueFrom(base.ended_ms);
  }
  if (wal_only) pass.PreferWalOnly();
  pass.SweepBy(sweeps_.get());
  const Duration longest_pause = std::min(options.grace / 4, options.wait());
  const Duration interval = std::max(options.shared_interval, std::min(paced_interval_, longest_pause));
  if (interval > Duration::zero()) {
    const std::string behind_all = CollectionPassKey(std::numeric_limits<std::int64_t>::max());
    // Read first, so that it is no newer than `last`.
    LS_CO_ASSIGN(const CandidateBase base, co_await ReadCandidateBase(parts_.meta, context));
    LS_CO_ASSIGN(const ReadAnswer last, co_await parts_.meta.Floor(context, CollectionHome(), behind_all));
    const std::int64_t number = last ? NumberOfCollectionPassKey(last->key).value_or(0) : 0;
    if (number != last_report_.pass) last_report_ = CollectionReport();
    if (number > 0) {
      // A start far in the future means a wrong clock, which the pass reports.
      const Duration age = std::chrono::abs(parts_.runtime.clock.Wall() - WallTimeFromMillis(last->created_ms));
      if (number != failed_pass_ && age < interval) co_return report;
      // Each retry renews the claim, so a process whose passes all fail would keep the others from ever making one.
      const bool gave_up = number == failed_pass_ && failing_since_ && parts_.runtime.Now() - *failing_since_ >= interval;
      if (gave_up && age < 2 * interval) co_return failure_;
    }
    // Pass numbers also continue from the last result, whose pass record may have been lost.
    pass.OnlyAfter(std::max(number, base.result ? base.result->pass : 0));
  }
  Result<CollectionReport> ran = co_await pass.Run();
  if (pass.lost_claim()) co_return report;
  if (const Status status = ran.ok() ? ran->deletion_status : ran.status(); status.ok() || (ran.ok() && ran->objects_refused)) {
    failing_since_.reset();
  } else if (pass.number() > 0) {
    failed_pass_ = pass.number();
    failure_ = status;
    if (!failing_since_) failing_since_ = parts_.runtime.Now();
  }
  LS_CO_ASSIGN(report, std::move(ran));
  if (options_.records_per_second > 0) {
    // A compaction record is scanned twice, and its log's fence is read.
    const std::int64_t records = report->index_records + 3 * report->compaction_records;
    paced_interval_ = std::chrono::seconds(records / options_.records_per_second);
  }
  co_return report;
}

Task<Result<CollectionReport>> Collector::DryRun(OpContext context, CollectionObserver observer) {
  LS_CO_ASSIGN(const CollectorOptions options, co_await CurrentOptions(context));
  CollectionPass pass(parts_, options, std::move(context), std::move(observer), /*dry_run=*/true);
  Task<Result<CollectionReport>> run = pass.Run();
  co_return co_await run;
}

Task<Result<ObjectOutlook>> Collector::Explain(OpContext context, std::string object) {
  LS_CO_ASSIGN(const CollectorOptions options, co_await CurrentOptions(context));
  Task<Result<ObjectOutlook>> explain = ExplainObject(parts_, options, std::move(context), std::move(object));
  co_return co_await explain;
}

}  // namespace lakestream
