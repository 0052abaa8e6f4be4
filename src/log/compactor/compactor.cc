#include "log/compactor/compactor.h"

#include <algorithm>
#include <array>
#include <map>
#include <set>
#include <stop_token>
#include <utility>

#include "base/try.h"
#include "log/compactor/group_work.h"
#include "log/compactor/log_job.h"
#include "log/compactor/log_planner.h"
#include "log/compactor/shard_watch.h"
#include "objstore/lost_upload.h"
#include "runtime/limited_pool.h"
#include "runtime/semaphore.h"
#include "runtime/when_all.h"

namespace lakestream {

namespace {

/// Logs looked at side by side.
constexpr std::size_t kLogsAtOnce = 16;
/// Installing takes several commits in a row and little memory, so more logs share each commit.
constexpr std::size_t kInstallsAtOnce = 128;

using JobPtr = std::unique_ptr<LogJob>;

Task<Status> AdvanceOne(LogJob* job, OpContext context) {
  Task<void> advance = job->Advance(std::move(context));
  co_await advance;
  co_return OkStatus();
}

Task<Status> AdvanceEach(Runtime& runtime, OpContext context, std::vector<LogJob*> jobs) {
  std::vector<Task<Status>> tasks;
  for (LogJob* job : jobs) tasks.push_back(AdvanceOne(job, context));
  (void)co_await WhenAll(runtime, std::move(tasks));
  co_return OkStatus();
}

Status CheckLogs(const std::vector<LogId>& logs) {
  std::set<LogId> seen;
  for (const LogId log : logs) {
    if (log.value() < 0) return InvalidArgument("log ID must be non-negative").With("log", log.value());
    if (!seen.insert(log).second) return InvalidArgument("duplicate log ID").With("log", log.value());
  }
  return OkStatus();
}

}  // namespace

CompactorOptions ForRemoteStore(CompactorOptions options) {
  options.objects_ahead = 64;
  options.upload_bytes = std::int64_t{128} << 20;
  options.upload_files = 64;
  return options;
}

std::string_view CompactionOutcomeName(CompactionOutcome::Kind kind) {
  constexpr std::array<std::string_view, 5> kNames = {"compacted", "trimmed", "nothing", "waiting", "stuck"};
  return kNames[static_cast<std::size_t>(kind)];
}

void CompactionTotals::Add(const CompactionTotals& other) {
  compacted += other.compacted;
  trimmed += other.trimmed;
  nothing += other.nothing;
  waiting += other.waiting;
  stuck += other.stuck;
  left_alone += other.left_alone;
  payload_bytes += other.payload_bytes;
  file_bytes += other.file_bytes;
  objects_read += other.objects_read;
  gets += other.gets;
  scratch_bytes += other.scratch_bytes;
  most_held = std::max(most_held, other.most_held);
}

struct Compactor::Impl {
  Impl(CompactorParts parts, CompactorOptions options)
      : pool(parts.runtime.blocking, std::max(options.encoders, 1)),
        runtime{parts.runtime.executor, parts.runtime.clock, parts.runtime.random, pool},
        shared(CompactorParts{runtime, parts.meta, parts.sessions, parts.wal, parts.compacted, parts.leases, parts.homes,
                              parts.scratch},
               std::move(options)),
        passing(runtime) {}

  struct LeftAlone {
    MonotonicTime until;
    Duration wait;
  };

  LimitedPool pool;  ///< the scans and encoders of many logs would take all cores from clients
  Runtime runtime;
  CompactorShared shared;
  AsyncMutex passing;
  std::stop_source stop;
  std::map<LogId, LeftAlone> left_alone;  ///< of the pass

  // One pass.
  struct Run {
    CompactionTotals totals;
    CompactionObserver observer;
    const SweepPass* sweep = nullptr;
    Status interrupted;
    std::map<ShardId, Status> failed_shards;  ///< skipped for the rest of the pass
  };

  ShardId ShardOfLog(LogId log) const { return shared.parts.meta.ShardIdOf(Partition::OfLog(log)); }
  Task<void> AdvanceStep(OpContext context, std::vector<LogJob*> jobs, Run* run);
  Task<Status> AdvanceAll(OpContext context, std::vector<LogJob*> jobs, Run* run);
  Task<Status> WorkOn(OpContext context, std::vector<JobPtr> group, Run* run);
  Task<Status> PassOver(OpContext context, std::vector<LogId> logs, Run* run);
  void Tell(const LogJob& job, Run* run);
};

/// Advances the jobs concurrently. One that runs out of time, or whose shard fails, is stuck; the pass continues.
Task<void> Compactor::Impl::AdvanceStep(OpContext context, std::vector<LogJob*> jobs, Run* run) {
  std::map<ShardId, std::vector<LogJob*>> by_shard;
  for (LogJob* job : jobs) {
    const ShardId shard = ShardOfLog(job->log());
    const auto failed = run->failed_shards.find(shard);
    if (failed == run->failed_shards.end()) {
      by_shard[shard].push_back(job);
    } else {
      job->GiveUp(failed->second, /*again_at_once=*/false);
    }
  }
  const OpContext step = context.WithDeadline(runtime.Now() + shared.options.step_deadline);
  std::vector<Task<Status>> tasks;
  for (const auto& entry : by_shard) {
    ShardWork work = [this, &entry](OpContext watched) { return AdvanceEach(runtime, std::move(watched), entry.second); };
    tasks.push_back(WhileShardResponds(runtime, shared.parts.meta, step, Partition::OfLog(entry.second.front()->log()),
                                       shared.options.shard_timeout, std::move(work)));
  }
  const std::vector<Status> responded = co_await WhenAll(runtime, std::move(tasks));
  if (!context.Check(runtime.Now()).ok()) co_return;
  auto status = responded.begin();
  for (const auto& [shard, its_jobs] : by_shard) {
    if (!status->ok()) run->failed_shards.emplace(shard, *status);
    for (LogJob* job : its_jobs) {
      if (job->over() || job->wants_files()) continue;
      const Status timeout = DeadlineExceeded("a compaction step timed out").With("cause", job->interrupted().message());
      // The first timeout has waited longer than any backoff, and the process may only have been paused.
      job->GiveUp(status->ok() ? timeout : *status, status->ok() && !left_alone.contains(job->log()));
    }
    ++status;
  }
}

Task<Status> Compactor::Impl::AdvanceAll(OpContext context, std::vector<LogJob*> jobs, Run* run) {
  for (auto next = jobs.begin(); next != jobs.end();) {
    std::vector<LogJob*> some;
    for (std::int64_t records = 0; next != jobs.end() && some.size() < kInstallsAtOnce; ++next) {
      records += (*next)->index_records();
      if (records > shared.options.install_records && !some.empty()) break;
      some.push_back(*next);
    }
    co_await AdvanceStep(context, std::move(some), run);
  }
  co_return OkStatus();
}

/// Counts and tells what became of a log.
void Compactor::Impl::Tell(const LogJob& job, Run* run) {
  if (!job.over()) {
    if (run->interrupted.ok()) run->interrupted = job.interrupted();
    return;
  }
  CompactionOutcome outcome = job.outcome();
  CompactionTotals& totals = run->totals;
  switch (outcome.kind) {
    case CompactionOutcome::Kind::kCompacted:
      ++totals.compacted;
      totals.file_bytes += outcome.file_bytes;
      if (outcome.entries > 0) totals.payload_bytes += outcome.decision.bytes();
      break;
    case CompactionOutcome::Kind::kTrimmed:
      ++totals.trimmed;
      break;
    case CompactionOutcome::Kind::kNothing:
      ++totals.nothing;
      break;
    case CompactionOutcome::Kind::kWaiting:
      ++totals.waiting;
      break;
    case CompactionOutcome::Kind::kStuck:
      ++totals.stuck;
      break;
  }
  if (outcome.kind != CompactionOutcome::Kind::kStuck) {
    if (!outcome.deferred()) left_alone.erase(outcome.log);
  } else {
    // Only the first of several lost uploads in a row is started again at once.
    outcome.again_at_once = job.again_at_once() || (IsLostUpload(outcome.status) && !left_alone.contains(outcome.log));
    LeftAlone& entry = left_alone[outcome.log];
    const Duration longer = entry.wait == Duration(0) ? shared.options.retry_first : entry.wait * 2;
    entry.wait = outcome.again_at_once ? Duration(0) : std::min(longer, shared.options.retry_most);
    entry.until = runtime.Now() + entry.wait;
    outcome.retry_at = entry.until;
  }
  if (run->observer) run->observer(outcome);
}

/// Writes the files of a group of logs, and finishes them.
Task<Status> Compactor::Impl::WorkOn(OpContext context, std::vector<JobPtr> group, Run* run) {
  if (group.empty()) co_return OkStatus();
  std::vector<RangeWork> ranges;
  std::vector<LogJob*> jobs;
  for (const JobPtr& job : group) {
    ranges.push_back(job->TakeWork());
    jobs.push_back(job.get());
  }
  GroupWork work(shared.parts, shared.options, std::move(ranges), run->sweep != nullptr ? run->sweep->sort : nullptr);
  Task<std::vector<RangeFiles>> writing = work.Run(context.WithDeadline(runtime.Now() + shared.options.group_deadline));
  std::vector<RangeFiles> files = co_await writing;
  for (std::size_t i = 0; i < jobs.size(); ++i) jobs[i]->GiveFiles(std::move(files[i]));
  run->totals.objects_read += work.cost().objects;
  run->totals.gets += work.cost().gets;
  run->totals.scratch_bytes += work.cost().scratch_bytes;
  run->totals.most_held = std::max(run->totals.most_held, work.cost().most_held);
  Task<Status> advance = AdvanceAll(std::move(context), jobs, run);
  LS_CO_TRY(co_await advance);
  for (const LogJob* job : jobs) Tell(*job, run);
  co_return OkStatus();
}

Task<Status> Compactor::Impl::PassOver(OpContext context, std::vector<LogId> logs, Run* run) {
  std::vector<JobPtr> group;
  std::int64_t bytes = 0;
  std::int64_t records = 0;
  for (std::size_t from = 0; from < logs.size(); from += kLogsAtOnce) {
    LS_CO_TRY(context.Check(runtime.Now()));
    std::vector<JobPtr> jobs;
    std::vector<LogJob*> pointers;
    for (std::size_t i = from; i < std::min(logs.size(), from + kLogsAtOnce); ++i) {
      const auto alone = left_alone.find(logs[i]);
      const bool backing_off = alone != left_alone.end() && alone->second.until > runtime.Now();
      if (backing_off || run->failed_shards.contains(ShardOfLog(logs[i]))) {
        ++run->totals.left_alone;
        continue;
      }
      jobs.push_back(std::make_unique<LogJob>(shared, logs[i]));
      if (run->sweep != nullptr) jobs.back()->JoinSweep(*run->sweep);
      pointers.push_back(jobs.back().get());
    }
    Task<Status> advance = AdvanceAll(context, std::move(pointers), run);
    LS_CO_TRY(co_await advance);
    for (JobPtr& job : jobs) {
      if (!job->wants_files()) {
        Tell(*job, run);
        continue;
      }
      bytes += job->bytes();
      records += job->index_records();
      group.push_back(std::move(job));
      if (bytes < shared.options.group_bytes && records < shared.options.group_records) continue;
      Task<Status> work = WorkOn(context, std::exchange(group, std::vector<JobPtr>()), run);
      LS_CO_TRY(co_await work);
      bytes = records = 0;
    }
  }
  Task<Status> work = WorkOn(std::move(context), std::move(group), run);
  LS_CO_TRY(co_await work);
  co_return run->interrupted;
}

Compactor::Compactor(CompactorParts parts, CompactorOptions options)
    : impl_(std::make_unique<Impl>(parts, std::move(options))) {}
Compactor::~Compactor() = default;

Task<Result<CompactionOutlook>> Compactor::Plan(OpContext context, LogId log) {
  LS_CO_TRY(CheckLogs(std::vector<LogId>(1, log)));
  MetadataStore& meta = impl_->shared.parts.meta;
  Task<Result<CompactionLook>> look_at = LookAtCompaction(meta, context, log, std::string());
  LS_CO_ASSIGN(CompactionLook look, co_await look_at);
  CompactionOutlook outlook;
  outlook.record = look.record;
  outlook.fenced = look.fenced;
  const std::int64_t now_ms = ToMillis(impl_->runtime.clock.Wall());
  Task<Result<LogPlan>> plan =
      PlanLog(impl_->runtime, meta, std::move(context), log, std::move(look), impl_->shared.options.plan, now_ms);
  LS_CO_ASSIGN(LogPlan planned, co_await plan);
  outlook.decision = std::move(planned.decision);
  co_return outlook;
}

Task<Result<CompactionTotals>> Compactor::Pass(OpContext context, std::vector<LogId> logs,
                                               CompactionObserver observer, const SweepPass* sweep) {
  LS_CO_TRY(CheckLogs(logs));
  // Whichever of the two comes first ends it.
  std::stop_source linked;
  const auto end = [&linked] { linked.request_stop(); };
  const std::stop_callback by_caller(context.cancel, end);
  const std::stop_callback by_stop(impl_->stop.get_token(), end);
  context = context.WithCancel(linked.get_token());
  LS_CO_TRY(context.Check(impl_->runtime.Now()));
  LS_CO_ASSIGN(const AsyncMutex::Lock one_at_a_time, co_await impl_->passing.Acquire(context));
  // A process that cannot open sessions at all, for example after a restore, fails here and not once per log.
  ClaimKeeper& claims = impl_->shared.claims.For(logs.empty() ? LogId(0) : logs.front());
  Task<Result<ClaimKeeper::SessionPtr>> live =
      claims.Live(context.WithDeadline(impl_->runtime.Now() + impl_->shared.options.step_deadline));
  LS_CO_TRY((co_await live).status());
  Impl::Run run;
  run.observer = std::move(observer);
  run.sweep = sweep;
  Task<Status> pass = impl_->PassOver(std::move(context), std::move(logs), &run);
  LS_CO_TRY(co_await pass);
  co_return run.totals;
}

void Compactor::Expedite(std::map<LogId, std::int64_t> through_ms) { impl_->shared.plans.Expedite(std::move(through_ms)); }

Task<Status> Compactor::Stop(OpContext context) {
  impl_->stop.request_stop();
  LS_CO_ASSIGN(const AsyncMutex::Lock nobody_passes, co_await impl_->passing.Acquire(context));
  Task<Status> close = impl_->shared.claims.Close(std::move(context));
  co_return co_await close;
}

const CompactorParts& Compactor::parts() const { return impl_->shared.parts; }
const CompactorOptions& Compactor::options() const { return impl_->shared.options; }

CompactionCells Compactor::cells() const { return impl_->shared.cells.cells(); }

}  // namespace lakestream
