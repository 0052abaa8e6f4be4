#include "log/upkeep/maintenance.h"

#include <fmt/format.h>

#include <algorithm>
#include <deque>
#include <stop_token>

#include "base/logging.h"
#include "base/try.h"
#include "log/obstacles/obstacle_records.h"
#include "log/staging/pack_store.h"
#include "log/upkeep/cleaning_job.h"
#include "log/upkeep/compaction_job.h"
#include "log/upkeep/retention_job.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr Duration kShutdownTimeout = std::chrono::seconds(10);
constexpr int kCollectedRecordsPerSecond = 20;
constexpr Duration kPackingInterval = std::chrono::seconds(60);
constexpr Duration kPackingTimeout = std::chrono::minutes(5);
constexpr Duration kDiskPoll = std::chrono::seconds(10);
constexpr Duration kFencePoll = std::chrono::seconds(10);
constexpr Duration kFenceProbeTimeout = std::chrono::seconds(15);

Task<Status> RunJob(JobLoop* job, OpContext context, std::stop_source* all) {
  Task<Status> run = job->Run(std::move(context));
  const Status status = co_await run;
  if (!status.ok()) all->request_stop();
  co_return status;
}

}  // namespace

struct Maintenance::Impl {
  using PassMember = Task<Result<model::PassEnd>> (Impl::*)(OpContext context);

  Impl(MaintenanceParts given, const UpkeepOptions& intervals) : parts(std::move(given)), options(intervals) {
    if (parts.compactor != nullptr) {
      compaction.emplace(shared, parts, members, collection);
      AddJob(kCompactionJobName, options.compact_every, &Impl::Compact);
    }
    if (parts.cleaner != nullptr) {
      // On a disk, reading costs no money, and waiting costs space.
      cleaning.emplace(shared, std::move(parts.cleaner), options.compact_every, sweeps() && parts.local_wal == nullptr);
      AddJob(kCleaningJobName, options.compact_every, &Impl::Clean);
    }
    if (parts.pack_store != nullptr) AddJob("packing", kPackingInterval, &Impl::Pack);
    retention_loop = AddJob(kRetentionJobName, options.retain_every, &Impl::Retain);
    jobs.push_back(&collection.loop());
  }

  JobLoop* AddJob(const char* name, Duration every, PassMember pass) {
    const auto make = [this, name, pass](OpContext context) {
      return Reported(name, (this->*pass)(std::move(context)));
    };
    return jobs.emplace_back(&loops.emplace_back(runtime, name, model::JobPace{.every = every}, make));
  }

  Task<Result<model::PassEnd>> Reported(const char* job, Task<Result<model::PassEnd>> pass) {
    const Result<model::PassEnd> end = co_await pass;
    obstacles.Note(job, std::nullopt, end.status());
    co_return end;
  }

  bool sweeps() const { return compaction && compaction->sweeps(); }

  Task<Status> RefreshStreams(OpContext context, const char* job, Duration every) {
    return streams.RefreshIfDue(std::move(context), every, [job](const Status& why) {
      LogMessage(LogLevel::kWarning, "skipping a stream that cannot be read", why.With("job", job));
    });
  }

  /// Sweeps concern all logs, and so do the survey and the pace of collection on a disk.
  Task<void> RefreshTable(OpContext context) {
    const bool all = parts.local_wal != nullptr || (sweeps() && members.ShareOfSweeps().takes_any());
    return table.Refresh(std::move(context), streams.streams(),
                         {members.CompactionShare(), members.RetentionShare(), all, compaction.has_value()});
  }

  Task<Result<model::PassEnd>> Compact(OpContext context) {
    const Status listed = co_await RefreshStreams(context, kCompactionJobName, options.compact_every);
    const SweepShare share = members.ShareOfSweeps();
    co_await RefreshTable(context);
    co_return co_await compaction->Pass(std::move(context), share, listed);
  }

  Task<Result<model::PassEnd>> Clean(OpContext context) {
    const Status listed = co_await RefreshStreams(context, kCleaningJobName, options.compact_every);
    if (std::ranges::any_of(streams.streams(), IsCompactedByKey)) co_await RefreshTable(context);
    LS_CO_ASSIGN(const model::PassEnd end, co_await cleaning->Pass(std::move(context)));
    LS_CO_TRY(listed);
    co_return end;
  }

  Task<Result<model::PassEnd>> Pack(OpContext context) {
    const MonotonicTime started = runtime.Now();
    LS_CO_ASSIGN(const int packs, co_await PackLeftovers(runtime, parts.meta, parts.sessions, *parts.pack_store,
                                                         context.WithDeadline(started + kPackingTimeout)));
    LogPass(packs > 0, "packing", runtime.Now() - started, fmt::format("packs={}", packs));
    co_return model::PassEnd::kDone;
  }

  Task<Result<model::PassEnd>> Retain(OpContext context) {
    const Status listed = co_await RefreshStreams(context, kRetentionJobName, options.retain_every);
    co_await RefreshTable(context);
    const std::int64_t before = retention.stats().reclaimed_bytes;
    const Status passed = co_await retention.Pass(std::move(context), listed);
    collection.NoteUnreferenced(retention.stats().reclaimed_bytes - before);
    LS_CO_TRY(passed);
    co_return model::PassEnd::kDone;
  }

  Task<Status> WatchDisk(OpContext context) {
    for (Status slept; slept.ok();) {
      co_await collection.FollowGrace(context);
      if (collection.has_short_grace() && retention.MayBecomeUrgent()) {
        co_await RefreshTable(context);
        if (retention.IsUrgent()) retention_loop->Wake();
      }
      slept = co_await SleepFor(runtime, context, kDiskPoll);
    }
    co_return OkStatus();
  }

  Task<Status> RunUntilFenced(OpContext context);
  Task<Status> ProbeFence(OpContext context);
  Task<Status> AwaitEndOfFence(OpContext context);
  Task<Status> Run(OpContext context);

  MaintenanceParts parts;
  const UpkeepOptions options;
  Runtime& runtime = parts.runtime;
  Membership members{runtime, parts.meta, parts.sessions, options.compact_every, options.retain_every, parts.name_tag};
  StreamCache streams{runtime, parts.meta, parts.catalog};
  SummaryTable table{runtime, parts.meta, std::min(options.compact_every, options.retain_every)};
  Obstacles obstacles{runtime, parts.meta};
  const JobParts shared{runtime, parts.meta, streams, table, obstacles};
  CollectionJob collection{shared, std::move(parts.collector), parts.grace, options.collect_every};
  RetentionJob retention{shared, std::move(parts.retainer), members, options.retain_every};
  std::optional<CompactionJob> compaction;  ///< none if another family of compactors is in charge
  std::optional<CleaningJob> cleaning;
  std::deque<JobLoop> loops;
  std::vector<JobLoop*> jobs;  ///< those, and that of collection
  JobLoop* retention_loop = nullptr;
};

Task<Status> Maintenance::Impl::RunUntilFenced(OpContext context) {
  co_await members.Refresh(context);
  // Cancellation, or a fatal error in one job, ends all jobs.
  std::stop_source all;
  const auto end = [&all] { all.request_stop(); };
  const std::stop_callback by_caller(context.cancel, end);
  std::vector<Task<Status>> running;
  for (JobLoop* job : jobs) running.push_back(RunJob(job, context.WithCancel(all.get_token()), &all));
  running.push_back(members.Run(context.WithCancel(all.get_token())));
  running.push_back(obstacles.Run(context.WithCancel(all.get_token())));
  if (parts.local_wal != nullptr) running.push_back(WatchDisk(context.WithCancel(all.get_token())));
  Task<std::vector<Status>> run = WhenAll(runtime, std::move(running));
  const std::vector<Status> ended = co_await run;
  for (const Status& status : ended) LS_CO_TRY(status);
  co_return OkStatus();
}

/// Passes both checks that stop a process after a restore (docs/adr/0005): a new session compares the deployment's ID
/// and epoch, and a write notices a store that has been replaced. The record reports nothing and has expired.
Task<Status> Maintenance::Impl::ProbeFence(OpContext context) {
  LS_CO_ASSIGN(const auto session, co_await parts.sessions.OpenSession(context, kFenceProbeTimeout));
  const std::string key = std::string(kObstaclesKeyPrefix) + "probe";
  const Buffer value(EncodeObstacles({}, WallTime()));
  const WriteGuard guard(session);
  const Result<WriteAnswer> written = co_await parts.meta.Put(context, Partition::OfKey(key), key, value, guard);
  if (written.ok()) (void)co_await parts.meta.Delete(context, Partition::OfKey(key), key);
  (void)co_await session->Close(context);
  co_return written.status();
}

/// Fails only when the context ends.
Task<Status> Maintenance::Impl::AwaitEndOfFence(OpContext context) {
  while (true) {
    LS_CO_TRY(co_await SleepFor(runtime, context, kFencePoll));
    const Status probed = co_await ProbeFence(context.WithDeadline(runtime.Now() + kFenceProbeTimeout));
    if (probed.ok()) co_return OkStatus();
  }
}

Task<Status> Maintenance::Impl::Run(OpContext context) {
  Status ended = co_await RunUntilFenced(context);
  while (!ended.ok() && options.resume_after_fence) {
    LogMessage(LogLevel::kError, "maintenance stopped until the metadata store accepts this process again", ended);
    const Status accepted = co_await AwaitEndOfFence(context);
    if (!accepted.ok()) break;
    LogMessage(LogLevel::kInfo, "maintenance has resumed");
    // The last visits may have taken their logs for deleted.
    table.ForEach([](LogRow& row) {
      row.stale = true;
      for (model::LogVisit& visit : row.visits) visit.changed = true;
    });
    ended = co_await RunUntilFenced(context);
  }
  const OpContext shutdown = OpContext().WithDeadline(runtime.Now() + kShutdownTimeout);
  std::vector<Task<Status>> stopping;
  if (compaction) stopping.push_back(compaction->Stop(shutdown));
  if (cleaning) stopping.push_back(cleaning->Stop(shutdown));
  stopping.push_back(members.Leave(shutdown));
  const std::vector<Status> stopped = co_await WhenAll(runtime, std::move(stopping));
  LS_CO_TRY(ended);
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

UpkeepStats Maintenance::stats() const {
  UpkeepStats stats = impl_->compaction ? impl_->compaction->stats() : UpkeepStats();
  for (const JobLoop* job : impl_->jobs) stats.jobs.push_back(UpkeepStats::Job{job->name(), job->stats()});
  stats.retention = impl_->retention.stats();
  stats.obstacles = impl_->obstacles.Groups();
  impl_->collection.AddStats(stats);
  return stats;
}

Task<Status> Maintenance::Run(OpContext context) { return impl_->Run(std::move(context)); }

}  // namespace lakestream
