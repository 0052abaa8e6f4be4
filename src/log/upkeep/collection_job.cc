#include "log/upkeep/collection_job.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/logging.h"
#include "base/try.h"
#include "format/collection_holds.h"
#include "log/gc/candidate_list.h"
#include "log/holds/holds.h"

namespace lakestream {
namespace {

/// A pass gets the grace period, after which other collectors consider it abandoned, and at least this.
constexpr Duration kMinCollectionDeadline = std::chrono::hours(6);
// With a short grace period, these are part of the time until space is free (docs/internals/gc.md).
constexpr Duration kMaxCatalogAge = std::chrono::seconds(30);
constexpr Duration kMaxShortCollectionPause = std::chrono::seconds(40);
/// For so much garbage, passes come sooner, and pause only this many times as long as they ran.
constexpr std::int64_t kMuchGarbageBytes = 32 << 20;
constexpr int kPausePerUrgentScan = 4;

}  // namespace

CollectionJob::CollectionJob(JobParts shared, std::unique_ptr<Collector> collector, Duration grace,
                             std::optional<Duration> every)
    : JobParts(shared),
      collector_(std::move(collector)),
      grace_(grace),
      paced_(!every),
      loop_(runtime, "collection", {.every = every.value_or(UsualCollectionPause(grace))},
            [this](OpContext context) { return Pass(std::move(context)); }) {
  collector_->ReportTo(&obstacles);
}

Task<void> CollectionJob::FollowGrace(OpContext context) {
  const Result<CollectorOptions> current = co_await collector_->CurrentOptions(std::move(context));
  const Duration period = current.ok() && current->full_grace ? current->grace : Duration::zero();
  if (!current.ok() || short_grace_.exchange(period) == period) co_return;
  streams.LimitAge(has_short_grace() ? kMaxCatalogAge : Duration::max());
  if (!paced_ || !has_short_grace()) co_return;
  loop_.SetInterval(std::min(period / 3, kMaxShortCollectionPause));
  loop_.Wake();
}

void CollectionJob::NoteUnreferenced(std::int64_t bytes) {
  const MutexLock lock(mutex_);
  if (paced_ && has_short_grace() && bytes >= kMuchGarbageBytes && runtime.Now() >= rested_at_) loop_.Wake();
}

bool CollectionJob::IsIdle() const {
  const MutexLock lock(mutex_);
  return paced_ && !idle_scans_.SurveyIsDue(runtime.Now());
}

void CollectionJob::AddStats(UpkeepStats& stats) const {
  const MutexLock lock(mutex_);
  stats.wal = stats_.wal;
  stats.compacted = stats_.compacted;
  stats.holds = stats_.holds;
}

void CollectionJob::Note(const CollectionReport& report, MonotonicTime began) {
  const auto note = [](const CollectedRoot& root, UpkeepStats::Collected* sum) {
    sum->deleted.objects += root.deleted.objects;
    sum->deleted.bytes += root.deleted.bytes;
    sum->last = root;
  };
  counted_pass_ = report.pass;
  const MutexLock lock(mutex_);
  note(report.wal, &stats_.wal);
  if (!report.wal_only) note(report.compacted, &stats_.compacted);
  stats_.holds = std::ssize(report.holds);
  idle_scans_.NotePass(report, began);
  rested_at_ = runtime.Now() + (runtime.Now() - began) * kPausePerUrgentScan;
}

/// The gauges describe the whole deployment, so they must not outlast the facts while other processes make the passes.
Task<void> CollectionJob::ForgetOutdated(OpContext context, IdleScans::Scope scope) {
  context = context.WithDeadline(runtime.Now() + kJobShardTimeout);
  UpkeepStats shown;
  AddStats(shown);
  if (shown.holds > 0) {
    const Result<std::vector<CollectionHold>> holds = co_await ListHolds(meta, context);
    const MutexLock lock(mutex_);
    if (holds.ok()) stats_.holds = std::ssize(*holds);
  }
  // Unless a full pass was due, the compacted root has not changed.
  const bool all = scope == IdleScans::Scope::kAll;
  if (shown.wal.last.all.objects == 0 && (!all || shown.compacted.last.all.objects == 0)) co_return;
  const Result<CandidateBase> newest = co_await ReadCandidateBase(meta, context);
  if (!newest.ok() || !newest->result || newest->result->pass <= counted_pass_) co_return;
  const MutexLock lock(mutex_);
  stats_.wal.last = CollectedRoot();
  if (all) stats_.compacted.last = CollectedRoot();
}

/// With a short grace period, passes are frequent only while they are cheap and have garbage to expect.
Duration CollectionJob::PauseAfter(const CollectionReport& report, Duration took) const {
  const Duration period = short_grace_;
  if (period == Duration::zero()) return UsualCollectionPause(grace_);
  const Duration shortest = std::min(UsualCollectionPause(grace_), period / 3);
  const Duration longest = std::max(shortest, std::min(kMaxShortCollectionPause, 2 * period));
  if (!report.next && report.wal.young.objects + report.compacted.young.objects == 0) return longest;
  const Duration usual = std::clamp(took * kPausePerScan, shortest, longest);
  if (!report.next || report.wal.waiting.bytes + report.compacted.waiting.bytes < kMuchGarbageBytes) return usual;
  // The second allows for the pause's jitter.
  const Duration ripe = std::max<Duration>(*report.next - runtime.clock.Wall(), took * kPausePerUrgentScan);
  return std::min<Duration>(usual, ripe + std::chrono::seconds(1));
}

Task<IdleScans::Scope> CollectionJob::ScopeOfPass(OpContext context) {
  const Duration period = short_grace_;
  if (!paced_ || period == Duration::zero()) co_return IdleScans::Scope::kAll;
  const std::string holds_key(kCollectionHoldsKey);
  const Result<ReadAnswer> held = co_await meta.Get(std::move(context), Partition::OfKey(holds_key), holds_key);
  if (!held.ok()) co_return IdleScans::Scope::kAll;
  std::uint64_t hints = *held ? static_cast<std::uint64_t>((*held)->version) : 0;
  std::vector<StreamCache::StreamPtr> current = streams.streams();
  for (const StreamCache::StreamPtr& stream : current) {
    if (!IsCompactedByKey(stream)) continue;
    for (const LogId log : stream->logs) hints += meta.ChangeHint(Partition::OfLog(log));
  }
  const bool dropped = !std::ranges::includes(current, streams_seen_, {}, &StreamMetadata::id, &StreamMetadata::id);
  if (dropped || file_hints_.value_or(hints) != hints) ++activity_.files;
  streams_seen_ = std::move(current);
  file_hints_ = hints;
  activity_.logs = table.changes();
  const MutexLock lock(mutex_);
  idle_scans_.Note(activity_, period, runtime.Now());
  co_return idle_scans_.NextPass(runtime.Now());
}

Task<Result<model::PassEnd>> CollectionJob::Pass(OpContext context) {
  const MonotonicTime started = runtime.Now();
  const IdleScans::Scope scope = co_await ScopeOfPass(context);
  if (scope == IdleScans::Scope::kNothing) co_return model::PassEnd::kDone;
  const CollectionObserver observer = [](const CollectedObject& object) {
    LogMessage(LogLevel::kDebug, fmt::format("an object is garbage object={} bytes={} outcome={}", object.object,
                                             object.bytes, CollectedOutcomeName(object.outcome)));
  };
  const Duration limit = std::max(grace_, kMinCollectionDeadline);
  Task<Result<std::optional<CollectionReport>>> pass =
      collector_->PassIfDue(context.WithDeadline(started + limit), observer, scope == IdleScans::Scope::kWal);
  const Result<std::optional<CollectionReport>> made = co_await pass;
  if (!made.ok() || !*made) {
    co_await ForgetOutdated(context, scope);
    LS_CO_TRY(made.status());
    co_return model::PassEnd::kDone;
  }
  const CollectionReport& report = **made;
  Note(report, started);
  if (paced_) loop_.SetInterval(PauseAfter(report, runtime.Now() - started));
  if (!report.sweep_status.ok()) {
    LogMessage(LogLevel::kWarning, "cleanup of dropped streams failed", report.sweep_status);
  }
  const auto sum = [&report](CollectedRoot::Count CollectedRoot::* count, std::int64_t CollectedRoot::Count::* of) {
    return (report.wal.*count).*of + (report.compacted.*count).*of;
  };
  constexpr auto kObjects = &CollectedRoot::Count::objects;
  const std::int64_t deleted = sum(&CollectedRoot::deleted, kObjects);
  LogPass(deleted > 0 || !report.sweep_status.ok(), loop_.name(), runtime.Now() - started,
          fmt::format("objects={} deleted={} deleted_bytes={} waiting={} young={} foreign={} holds={} overtaken={}",
                      sum(&CollectedRoot::all, kObjects), deleted,
                      sum(&CollectedRoot::deleted, &CollectedRoot::Count::bytes),
                      sum(&CollectedRoot::waiting, kObjects), sum(&CollectedRoot::young, kObjects),
                      sum(&CollectedRoot::foreign, kObjects), report.holds.size(), report.overtaken));
  LS_CO_TRY(report.deletion_status);
  co_return model::PassEnd::kDone;
}

}  // namespace lakestream
