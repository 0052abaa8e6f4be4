#include "log/upkeep/maintenance.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <set>
#include <stop_token>
#include <string>
#include <utility>

#include "base/logging.h"
#include "base/mutex.h"
#include "base/try.h"
#include "format/collection_holds.h"
#include "log/holds/holds.h"
#include "log/space/reserve.h"
#include "log/staging/pack_store.h"
#include "log/upkeep/cleaning_job.h"
#include "log/upkeep/due_logs.h"
#include "log/upkeep/failing_logs.h"
#include "log/upkeep/idle_logs.h"
#include "log/upkeep/idle_scans.h"
#include "log/upkeep/job_pass.h"
#include "log/upkeep/membership.h"
#include "log/upkeep/retention_job.h"
#include "log/upkeep/rounds.h"
#include "log/upkeep/stream_cache.h"
#include "log/upkeep/sweeper.h"
#include "log/upkeep/wal_survey.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr Duration kShutdownTimeout = std::chrono::seconds(10);
/// A pass gets the grace period, after which other collectors consider it abandoned, and at least this.
constexpr Duration kMinCollectionDeadline = std::chrono::hours(6);
constexpr int kCollectedRecordsPerSecond = 20;
constexpr Duration kPackingInterval = std::chrono::seconds(60);
constexpr Duration kPackingTimeout = std::chrono::minutes(5);

// With a short grace period, these intervals add up to the time until space is free (docs/internals/gc.md).
constexpr Duration kGracePoll = std::chrono::seconds(10);
constexpr Duration kMaxCatalogAge = std::chrono::seconds(30);
constexpr Duration kSurveyInterval = std::chrono::seconds(45);
constexpr Duration kMaxShortCollectionPause = std::chrono::seconds(40);
/// A job that scans everything pauses this many times as long as it ran.
constexpr int kPausePerScan = 20;
/// Visits to logs are cheap on a local store, so false hints are ignored only briefly there.
constexpr int kLocalCompactionDoublings = 2;

model::JobPace Every(Duration every) {
  model::JobPace pace;
  pace.every = every;
  return pace;
}

Task<Status> RunJob(JobLoop* job, OpContext context, std::stop_source* all) {
  Task<Status> run = job->Run(std::move(context));
  const Status status = co_await run;
  if (!status.ok()) all->request_stop();
  co_return status;
}

}  // namespace

struct Maintenance::Impl {
  using PassMember = Task<Result<model::PassEnd>> (Impl::*)(OpContext context, const JobLoop& job);

  Impl(MaintenanceParts parts, const UpkeepOptions& options)
      : runtime(parts.runtime),
        meta(parts.meta),
        sessions(parts.sessions),
        pack_store(parts.pack_store),
        grace(parts.grace),
        compactor(std::move(parts.compactor)),
        collector(std::move(parts.collector)),
        members(runtime, meta, parts.sessions, options.compact_every, options.retain_every, parts.name_tag),
        streams(runtime, meta, parts.catalog),
        to_compact(runtime, meta, options.compact_every,
                   parts.local_wal != nullptr ? kLocalCompactionDoublings : model::VisitSchedule::kMaxDoublings),
        to_retain(runtime, meta, options.retain_every,
                  parts.local_wal != nullptr ? 0 : model::VisitSchedule::kMaxDoublings),
        retaining(runtime, meta, streams, to_retain, std::move(parts.retainer)),
        paces_collection(!options.collect_every),
        directories(std::move(parts.directories)) {
    if (parts.local_wal != nullptr) survey.emplace(meta, *parts.local_wal);
    if (compactor != nullptr && compactor->options().plan.defer_shared)
      sweeper.emplace(*compactor, options.compact_every);
    if (compactor != nullptr) AddJob("compaction", Every(options.compact_every), &Impl::Compact);
    if (parts.cleaner != nullptr) {
      cleaning.emplace(runtime, meta, streams, std::move(parts.cleaner), options.compact_every);
      AddJob("key_compaction", Every(options.compact_every), &Impl::Clean);
    }
    if (pack_store != nullptr) AddJob("packing", Every(kPackingInterval), &Impl::Pack);
    AddJob("retention", Every(options.retain_every), &Impl::Retain);
    AddJob("collection", Every(options.collect_every.value_or(UsualCollectionPause(grace))), &Impl::Collect);
  }

  void AddJob(const char* name, model::JobPace pace, PassMember pass) {
    const std::size_t place = jobs.size();
    const auto make = [this, pass, place](OpContext context) {
      return (this->*pass)(std::move(context), *jobs[place]);
    };
    jobs.push_back(std::make_unique<JobLoop>(runtime, name, pace, make));
  }

  Task<Result<model::PassEnd>> Compact(OpContext context, const JobLoop& job);
  Task<Result<model::PassEnd>> Clean(OpContext context, const JobLoop& job);
  Task<Result<model::PassEnd>> Pack(OpContext context, const JobLoop& job);
  void Report(const NamedLog& log, const CompactionOutcome& outcome);
  Task<void> SkipIdleCompactions(OpContext context, std::vector<NamedLog>* logs);
  void NoteCollected(const CollectionReport& report, MonotonicTime began);
  Task<Result<model::PassEnd>> Retain(OpContext context, const JobLoop& job);
  Task<Result<model::PassEnd>> Collect(OpContext context, const JobLoop& job);
  void PaceCollection(const CollectionReport& report, Duration took);
  Task<IdleScans::Scope> ScopeOfCollection(OpContext context);
  Task<Status> ExpediteIfDue(OpContext context);
  Task<Status> StepSweep(OpContext context, CompactionTold told, CompactionRound* round);
  Task<Status> FollowGrace(OpContext context);
  Task<Status> Run(OpContext context);
  UpkeepStats Stats() const;

  Runtime& runtime;
  MetadataStore& meta;
  MetadataStore& sessions;
  ObjectStore* const pack_store;
  const Duration grace;
  std::unique_ptr<Compactor> compactor;  ///< null if another family of compactors is in charge
  const std::unique_ptr<Collector> collector;
  Membership members;
  StreamCache streams;
  DueLogs to_compact;
  DueLogs to_retain;
  RetentionJob retaining;
  std::optional<Sweeper> sweeper;
  std::atomic<std::uint64_t> log_changes = 0;  ///< by the sweeper's census
  std::optional<CleaningJob> cleaning;
  const bool paces_collection;
  const StoreDirectories directories;
  std::optional<WalSurvey> survey;  ///< set if the deployment may have a short grace period
  MonotonicTime next_survey = MonotonicTime::min();
  std::uint64_t surveyed_changes = 0;
  /// Found by the last survey. They are compacted whatever their share, as a process of an earlier release has a share
  /// but makes no survey.
  std::set<LogId> expedited;
  std::atomic<Duration> short_grace{Duration::zero()};  ///< 0 while there is none
  std::vector<std::unique_ptr<JobLoop>> jobs;           ///< collection is the last
  std::set<std::pair<LogId, Offset>> quarantines_reported;
  IdleScans::Activity activity;  ///< used only by collection, like the next two
  std::vector<StreamCache::StreamPtr> collected_streams;
  std::optional<std::uint64_t> file_hints;

  mutable Mutex mutex;
  CompactionRound compaction LS_GUARDED_BY(mutex);
  std::int64_t compacted_logs LS_GUARDED_BY(mutex) = 0;
  RetentionRound retention LS_GUARDED_BY(mutex);
  UpkeepStats::Collected wal LS_GUARDED_BY(mutex);
  UpkeepStats::Collected compacted LS_GUARDED_BY(mutex);
  std::int64_t holds LS_GUARDED_BY(mutex) = 0;
  FailingLogs failing LS_GUARDED_BY(mutex);
  IdleScans idle_scans LS_GUARDED_BY(mutex);
};

UpkeepStats Maintenance::Impl::Stats() const {
  UpkeepStats stats;
  for (const auto& job : jobs) stats.jobs.push_back(UpkeepStats::Job{job->name(), job->stats()});
  const MutexLock lock(mutex);
  stats.compaction = compaction;
  stats.compacted_logs = compacted_logs;
  stats.retention = retention;
  stats.wal = wal;
  stats.compacted = compacted;
  stats.holds = holds;
  stats.failing_logs = failing.count();
  stats.pinned_bytes = failing.pinned_bytes();
  return stats;
}

void Maintenance::Impl::Report(const NamedLog& log, const CompactionOutcome& outcome) {
  {
    const MutexLock lock(mutex);
    if (!outcome.deferred()) failing.Note(outcome);
  }
  if (outcome.deferred() && expedited.erase(outcome.log) > 0) sweeper->Urge();
  if (to_compact.Note(outcome)) to_retain.TrustNextHint(outcome.log);
  if (outcome.kind == CompactionOutcome::Kind::kStuck && !outcome.overtaken()) {
    LogMessage(LogLevel::kWarning, "the compaction of a log failed",
               WithLog(outcome.status, log).With("pinned_bytes", outcome.pinned_bytes));
  }
  for (const QuarantinedRange& one : outcome.quarantined) {
    if (!quarantines_reported.insert(std::pair(outcome.log, one.range.start)).second) continue;
    LogMessage(
        LogLevel::kWarning, "unreadable entries were quarantined and will not be compacted",
        WithLog(Corrupt(one.reason), log).With("from", one.range.start.value()).With("to", one.range.end.value()));
  }
}

Task<Result<model::PassEnd>> Maintenance::Impl::Pack(OpContext context, const JobLoop& job) {
  const MonotonicTime started = runtime.Now();
  LS_CO_ASSIGN(const int packs, co_await PackLeftovers(runtime, meta, sessions, *pack_store,
                                                       context.WithDeadline(started + kPackingTimeout)));
  LogPass(packs > 0, job, runtime.Now() - started, fmt::format("packs={}", packs));
  co_return model::PassEnd::kDone;
}

Task<Status> Maintenance::Impl::ExpediteIfDue(OpContext context) {
  const MonotonicTime started = runtime.Now();
  const bool surveys = survey && short_grace.load() != Duration::zero();
  if (surveys && started < next_survey) co_return OkStatus();
  expedited.clear();
  if (!surveys) co_return OkStatus();
  if (sweeper && paces_collection) {
    const MutexLock lock(mutex);
    if (log_changes == surveyed_changes && !idle_scans.SurveyIsDue(started)) co_return OkStatus();
    surveyed_changes = log_changes;
  }
  const bool tight = co_await IsDiskTight(runtime, meta, directories, context);
  auto due = co_await survey->Run(std::move(context), ToMillis(runtime.clock.Wall()), tight);
  next_survey = started + std::clamp((runtime.Now() - started) * kPausePerScan, kSurveyInterval, 2 * kSurveyInterval);
  LS_CO_TRY(due.status());
  for (const auto& entry : *due) {
    expedited.insert(entry.first);
    to_compact.MakeDue(entry.first);
  }
  compactor->Expedite(*std::move(due));
  co_return OkStatus();
}

Task<Status> Maintenance::Impl::StepSweep(OpContext context, CompactionTold told, CompactionRound* round) {
  const SweepShare share = members.ShareOfSweeps();
  const Status swept = co_await sweeper->Pass(std::move(context), streams.streams(), share, std::move(told), *round);
  members.AskForHelp(share.is_first() && sweeper->overloaded());
  log_changes = sweeper->changes();
  co_return swept;
}

Task<void> Maintenance::Impl::SkipIdleCompactions(OpContext context, std::vector<NamedLog>* logs) {
  std::vector<LogId> unknown;
  for (const NamedLog& log : *logs) {
    if (to_compact.IsNew(log.log()) && !expedited.contains(log.log())) unknown.push_back(log.log());
  }
  const std::vector<CompactionOutcome> idle =
      co_await FindIdleLogs(runtime, meta, std::move(context), std::move(unknown), compactor->options().plan);
  for (const CompactionOutcome& outcome : idle) to_compact.Note(outcome);
  EraseLogsOf(idle, logs);
}

Task<Result<model::PassEnd>> Maintenance::Impl::Compact(OpContext context, const JobLoop& job) {
  const MonotonicTime started = runtime.Now();
  PassTally tally;
  const CompactionTold told = [this, &tally](const NamedLog& log, const CompactionOutcome& outcome) {
    Report(log, outcome);
    if (outcome.kind == CompactionOutcome::Kind::kCompacted) ++tally.succeeded;
    if (outcome.kind == CompactionOutcome::Kind::kStuck && !outcome.again_at_once) tally.NoteStatus(outcome.status);
  };
  Task<Status> refresh = streams.RefreshIfDue(context, to_compact.every(), WarnOfDamage(job));
  const Status listed = co_await refresh;
  const Status surveyed = co_await ExpediteIfDue(context);
  DueLogs::Chosen due = to_compact.Choose(streams.streams(), members.CompactionShare(), expedited);
  co_await SkipIdleCompactions(context, &due.logs);
  CompactionRound round;
  Status passed;
  for (std::size_t from = 0; from < due.logs.size() && passed.ok(); from += LogGroups::kMost) {
    passed = co_await CompactGroup(*compactor, context, GroupAt(due.logs, from), false, told, round);
  }
  if (passed.ok() && sweeper) passed = co_await StepSweep(context, told, &round);
  tally.NoteStatus(passed.ok() ? listed : passed);
  members.NoteCompactionPass(tally.succeeded, tally.failed);
  {
    const MutexLock lock(mutex);
    AddTo(&compaction, round);
    LS_CO_TRY(passed);
    compacted_logs = due.owned;
    if (!sweeper || !sweeper->has_work()) failing.EndPass(started);
  }
  const CompactionTotals& totals = round.totals;
  LogPass(totals.compacted + totals.trimmed + totals.stuck > 0, job, runtime.Now() - started,
          fmt::format("logs={} compacted={} trimmed={} waiting={} failed={} left_alone={} payload_bytes={} files={} "
                      "file_bytes={} objects_read={}",
                      round.logs, totals.compacted, totals.trimmed, totals.waiting, totals.stuck, totals.left_alone,
                      totals.payload_bytes, round.files, totals.file_bytes, totals.objects_read));
  if (round.more) co_return model::PassEnd::kMore;
  LS_CO_TRY(listed);
  LS_CO_TRY(surveyed);
  co_return model::PassEnd::kDone;
}

/// It takes the share of retention, which every process has, and which trims what has been cleaned.
Task<Result<model::PassEnd>> Maintenance::Impl::Clean(OpContext context, const JobLoop& job) {
  Task<Status> refresh = streams.RefreshIfDue(context, to_compact.every(), WarnOfDamage(job));
  const Status listed = co_await refresh;
  LS_CO_ASSIGN(const model::PassEnd end, co_await cleaning->Pass(std::move(context), members.RetentionShare()));
  LS_CO_TRY(listed);
  co_return end;
}

Task<Result<model::PassEnd>> Maintenance::Impl::Retain(OpContext context, const JobLoop& job) {
  const MonotonicTime started = runtime.Now();
  Task<Status> refresh = streams.RefreshIfDue(context, to_retain.every(), WarnOfDamage(job));
  const Status listed = co_await refresh;
  RetentionRound round;
  PassTally tally;
  const Status retained = co_await retaining.Pass(std::move(context), members.RetentionShare(), &round, &tally);
  const Status& passed = listed.ok() ? retained : listed;
  tally.NoteStatus(passed);
  members.NoteRetentionPass(tally.succeeded, tally.failed);
  {
    const MutexLock lock(mutex);
    AddTo(&retention, round);
  }
  LogPass(round.trimmed_logs + round.failed > 0, job, runtime.Now() - started,
          fmt::format("logs={} trimmed={} failed={} records={} bytes={} index_records={} files={} reclaimed_bytes={}",
                      round.logs, round.trimmed_logs, round.failed, round.records, round.bytes, round.index_records,
                      round.files, round.reclaimed_bytes));
  LS_CO_TRY(passed);
  co_return model::PassEnd::kDone;
}

void Maintenance::Impl::NoteCollected(const CollectionReport& report, MonotonicTime began) {
  const auto note = [](const CollectedRoot& root, UpkeepStats::Collected* sum) {
    sum->deleted.objects += root.deleted.objects;
    sum->deleted.bytes += root.deleted.bytes;
    sum->last = root;
  };
  const MutexLock lock(mutex);
  note(report.wal, &wal);
  if (!report.wal_only) note(report.compacted, &compacted);
  idle_scans.NotePass(report, began);
  holds = static_cast<std::int64_t>(report.holds.size());
}

/// With a short grace period, passes are frequent only while they are cheap and have garbage to expect.
void Maintenance::Impl::PaceCollection(const CollectionReport& report, Duration took) {
  if (!paces_collection) return;
  Duration pause = UsualCollectionPause(grace);
  if (const Duration period = short_grace; period > Duration::zero()) {
    const bool idle = !report.next && report.wal.young.objects + report.compacted.young.objects == 0;
    const Duration shortest = std::min(pause, period / 3);
    const Duration longest = std::max(shortest, std::min(kMaxShortCollectionPause, 2 * period));
    pause = idle ? longest : std::clamp(took * kPausePerScan, shortest, longest);
  }
  jobs.back()->SetInterval(pause);
}

/// An operator can change the period at any time, and a change can take effect later.
Task<Status> Maintenance::Impl::FollowGrace(OpContext context) {
  for (Status slept; slept.ok();) {
    const Result<CollectorOptions> current = co_await collector->CurrentOptions(context);
    const Duration period = current.ok() && current->full_grace ? current->grace : Duration::zero();
    if (current.ok() && short_grace.exchange(period) != period) {
      streams.LimitAge(period > Duration::zero() ? kMaxCatalogAge : Duration::max());
      if (paces_collection && period > Duration::zero()) {
        jobs.back()->SetInterval(std::min(period / 3, kMaxShortCollectionPause));
        jobs.back()->Wake();
      }
    }
    slept = co_await SleepFor(runtime, context, kGracePoll);
  }
  co_return OkStatus();
}

Task<IdleScans::Scope> Maintenance::Impl::ScopeOfCollection(OpContext context) {
  const Duration period = short_grace;
  if (!paces_collection || !sweeper || period == Duration::zero()) co_return IdleScans::Scope::kAll;
  const std::string holds_key(kCollectionHoldsKey);
  const Result<ReadAnswer> held = co_await meta.Get(std::move(context), Partition::OfKey(holds_key), holds_key);
  if (!held.ok()) co_return IdleScans::Scope::kAll;
  std::uint64_t hints = *held ? static_cast<std::uint64_t>((*held)->version) : 0;
  std::vector<StreamCache::StreamPtr> current = streams.streams();
  for (const StreamCache::StreamPtr& stream : current) {
    const std::optional<model::CleaningRules> rules = model::ParseCleaningRules(stream->properties);
    if (!rules || !rules->enabled) continue;
    for (const LogId log : stream->logs) hints += meta.ChangeHint(Partition::OfLog(log));
  }
  const bool dropped = !std::ranges::includes(current, collected_streams, {}, &StreamMetadata::id, &StreamMetadata::id);
  if (dropped || file_hints.value_or(hints) != hints) ++activity.files;
  collected_streams = std::move(current);
  file_hints = hints;
  activity.logs = log_changes;
  const MutexLock lock(mutex);
  idle_scans.Note(activity, period, runtime.Now());
  co_return idle_scans.NextPass(runtime.Now());
}

Task<Result<model::PassEnd>> Maintenance::Impl::Collect(OpContext context, const JobLoop& job) {
  const MonotonicTime started = runtime.Now();
  const IdleScans::Scope scope = co_await ScopeOfCollection(context);
  if (scope == IdleScans::Scope::kNothing) co_return model::PassEnd::kDone;
  const CollectionObserver observer = [](const CollectedObject& object) {
    LogMessage(LogLevel::kDebug, fmt::format("an object is garbage object={} bytes={} outcome={}", object.object,
                                             object.bytes, CollectedOutcomeName(object.outcome)));
  };
  const Duration limit = std::max(grace, kMinCollectionDeadline);
  Task<Result<std::optional<CollectionReport>>> pass =
      collector->PassIfDue(context.WithDeadline(started + limit), observer, scope == IdleScans::Scope::kWal);
  LS_CO_ASSIGN(const std::optional<CollectionReport> made, co_await pass);
  if (!made) co_return model::PassEnd::kDone;
  const CollectionReport& report = *made;
  NoteCollected(report, started);
  PaceCollection(report, runtime.Now() - started);
  if (!report.sweep_status.ok()) {
    LogMessage(LogLevel::kWarning, "cleanup of dropped streams failed", report.sweep_status);
  }
  const auto sum = [&report](CollectedRoot::Count CollectedRoot::*count, std::int64_t CollectedRoot::Count::*of) {
    return (report.wal.*count).*of + (report.compacted.*count).*of;
  };
  constexpr auto kObjects = &CollectedRoot::Count::objects;
  const std::int64_t deleted = sum(&CollectedRoot::deleted, kObjects);
  LogPass(deleted > 0 || !report.sweep_status.ok(), job, runtime.Now() - started,
          fmt::format("objects={} deleted={} deleted_bytes={} waiting={} young={} foreign={} holds={} overtaken={}",
                      sum(&CollectedRoot::all, kObjects), deleted,
                      sum(&CollectedRoot::deleted, &CollectedRoot::Count::bytes),
                      sum(&CollectedRoot::waiting, kObjects), sum(&CollectedRoot::young, kObjects),
                      sum(&CollectedRoot::foreign, kObjects), report.holds.size(), report.overtaken));
  LS_CO_TRY(report.deletion_status);
  co_return model::PassEnd::kDone;
}

Task<Status> Maintenance::Impl::Run(OpContext context) {
  co_await members.Refresh(context);
  // Cancellation, or a fatal error in one job, ends all jobs.
  std::stop_source all;
  const auto end = [&all] { all.request_stop(); };
  const std::stop_callback by_caller(context.cancel, end);
  std::vector<Task<Status>> running;
  for (const auto& job : jobs) running.push_back(RunJob(job.get(), context.WithCancel(all.get_token()), &all));
  running.push_back(members.Run(context.WithCancel(all.get_token())));
  if (survey) running.push_back(FollowGrace(context.WithCancel(all.get_token())));
  Task<std::vector<Status>> run = WhenAll(runtime, std::move(running));
  const std::vector<Status> ended = co_await run;
  const OpContext shutdown = OpContext().WithDeadline(runtime.Now() + kShutdownTimeout);
  if (sweeper) co_await sweeper->Stop();
  std::vector<Task<Status>> stopping;
  if (compactor != nullptr) stopping.push_back(compactor->Stop(shutdown));
  if (cleaning) stopping.push_back(cleaning->Stop(shutdown));
  stopping.push_back(members.Leave(shutdown));
  const std::vector<Status> stopped = co_await WhenAll(runtime, std::move(stopping));
  for (const Status& status : ended) LS_CO_TRY(status);
  for (const Status& status : stopped) LS_CO_TRY(status);
  co_return OkStatus();
}

CompactorOptions ForMaintenance(CompactorOptions options) {
  options.shard_timeout = kJobShardTimeout;
  return options;
}

CollectorOptions ForMaintenance(CollectorOptions options, const UpkeepOptions& upkeep) {
  if (upkeep.collect_every) {
    // An explicit interval means a pass of this process at that interval.
    options.shared_interval = Duration::zero();
  } else {
    options.records_per_second = kCollectedRecordsPerSecond;
  }
  return options;
}

Maintenance::Maintenance(MaintenanceParts parts, const UpkeepOptions& options)
    : impl_(std::make_unique<Impl>(std::move(parts), options)) {}
Maintenance::~Maintenance() = default;

UpkeepStats Maintenance::stats() const { return impl_->Stats(); }

Task<Status> Maintenance::Run(OpContext context) { return impl_->Run(std::move(context)); }

}  // namespace lakestream
