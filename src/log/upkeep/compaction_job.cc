#include "log/upkeep/compaction_job.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/logging.h"
#include "base/try.h"
#include "log/space/reserve.h"

namespace lakestream {
namespace {

constexpr std::size_t kRecheckedCompactions = 8;
/// Visits to a log that waits for a sweep only notice that it has stopped sharing objects.
constexpr std::int64_t kDeferredVisitPauseMs = 120'000;
constexpr Duration kSurveyInterval = std::chrono::seconds(45);
/// Records that retention deletes this soon are not compacted even to free the objects that they share.
constexpr std::int64_t kImminentExpiryMs = 60'000;
constexpr std::int64_t kMinRoomToSpare = 1 << 30;
constexpr Duration kCompactionLateAfter = model::kLongestSweepWait + std::chrono::hours(1);

}  // namespace

CompactionJob::CompactionJob(JobParts shared, MaintenanceParts& parts, Membership& members,
                             const CollectionJob& collection)
    : JobParts(shared),
      compactor_(std::move(parts.compactor)),
      directories_(parts.directories),
      members_(members),
      collection_(collection),
      sweeper_(*compactor_, table) {
  const std::int64_t max_dead_bytes = compactor_->options().plan.decent_bytes / 16;  // 1 MiB by default
  if (parts.local_wal != nullptr) survey_.emplace(runtime, meta, *parts.local_wal, max_dead_bytes);
}

/// Leaves logs with short-lived records to retention, unless they would pin mostly other logs' bytes. The disk must
/// have ample room, since what is not compacted also enlarges the reserve.
Task<void> CompactionJob::SpareExpiring() {
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  double balance = 0;
  Room needed;
  table.ForEach([&](LogRow& row) {
    row.lifetime_ms.reset();
    const std::optional<model::WaitingLog> log = row.facts.summary.Waiting();
    if (!log || !collection_.has_short_grace()) return;
    if (row.retention) row.lifetime_ms = model::ShortLifetimeMs(row.facts.summary, *row.retention, now_ms);
    balance += log->BytesPerSecond(now_ms) * (row.lifetime_ms ? 2 : -1);
    if (row.lifetime_ms) needed = Room{needed.bytes + 4 * log->bytes, needed.inodes + 4 * log->records};
  });
  if (needed.inodes == 0) co_return;
  const auto has_room = [directories = directories_, needed] {
    return std::ranges::all_of(ReadVolumes(directories), [&](const Volume& volume) {
      const Room left = RoomBeyond(volume, needed);
      return left.bytes >= kMinRoomToSpare && left.inodes > 0;
    });
  };
  const bool roomy = co_await RunBlocking(runtime, std::function<bool()>(has_room));
  if (!roomy || balance < 0) table.ForEach([](LogRow& row) { row.lifetime_ms.reset(); });
}

Task<Status> CompactionJob::ExpediteIfDue(OpContext context) {
  const MonotonicTime started = runtime.Now();
  if (started < next_survey_) co_return OkStatus();
  expedited_.clear();
  if (!survey_ || !collection_.has_short_grace()) co_return OkStatus();
  const std::uint64_t changes = table.changes();
  if (std::exchange(surveyed_changes_, changes) == changes && collection_.IsIdle()) co_return OkStatus();
  const bool tight = co_await IsDiskTight(runtime, meta, directories_, context);
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  auto due = co_await survey_->Run(std::move(context), now_ms, tight);
  next_survey_ = started + std::clamp((runtime.Now() - started) * kPausePerScan, kSurveyInterval, 2 * kSurveyInterval);
  LS_CO_TRY(due.status());
  for (const auto& entry : *due) {
    table.Update(entry.first, [&](LogRow& row) {
      if (!tight && row.lifetime_ms && entry.second + *row.lifetime_ms <= now_ms + kImminentExpiryMs) return;
      row.visit(LogJobKind::kCompaction).forced = true;
      expedited_.insert(entry.first);
    });
  }
  compactor_->Expedite(*std::move(due));
  co_return OkStatus();
}

void CompactionJob::Note(const NamedLog& log, const CompactionOutcome& outcome, bool swept, PassTally& tally) {
  using Kind = CompactionOutcome::Kind;
  const bool failed = outcome.kind == Kind::kStuck && !outcome.overtaken();
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  table.Update(outcome.log, [&](LogRow& row) {
    // Being left to a sweep says nothing about a failure in one.
    if (!outcome.deferred() || (row.swept.failures == 0 && !sweeper_.running())) {
      row.failure = failed ? outcome.status : OkStatus();
      row.pinned_bytes = outcome.pinned_bytes;
    }
    if (!swept) row.deferred = outcome.deferred();
    row.stale |= outcome.has_more();
    model::LogVisit& visit = row.visit(LogJobKind::kCompaction);
    if (outcome.kind == Kind::kStuck) visit.due_ms = now_ms + ToMillis(outcome.retry_at - runtime.Now());
    if (outcome.kind == Kind::kNothing && !swept)
      visit.due_ms = outcome.decision.look_again_ms.value_or(model::kNeverDue);
    if (outcome.deferred()) visit.not_before_ms = now_ms + kDeferredVisitPauseMs;
  });
  if (outcome.deferred() && expedited_.erase(outcome.log) > 0) sweeper_.Urge(outcome.log);
  if (outcome.kind == Kind::kCompacted) ++tally.succeeded;
  if (failed && !outcome.again_at_once) tally.NoteStatus(outcome.status);
  if (failed) {
    LogMessage(LogLevel::kWarning, "the compaction of a log failed",
               WithLog(outcome.status, log).With("pinned_bytes", outcome.pinned_bytes));
  }
  for (const QuarantinedRange& one : outcome.quarantined) {
    if (!quarantines_reported_.emplace(outcome.log, one.range.start).second) continue;
    LogMessage(
        LogLevel::kWarning, "unreadable entries were quarantined and will not be compacted",
        WithLog(Corrupt(one.reason), log).With("from", one.range.start.value()).With("to", one.range.end.value()));
  }
}

/// Derives the obstacles and the gauges from the table, so that none outlasts its cause.
void CompactionJob::Review(const CompactionRound& round) {
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  UpkeepStats stats;
  std::set<LogId> obstructed;
  table.ForEach([&](LogRow& row) {
    const auto report = [&](const Status& why, std::optional<ObstacleCause> cause) {
      obstacles.Note(kCompactionJobName, row.log(), WithLog(why, row.named), cause);
      obstructed.insert(row.log());
    };
    stats.compacted_logs += row.compacts ? 1 : 0;
    if (!row.compacts && row.swept.failures == 0 && !sweeper_.running()) row.failure = OkStatus();
    if (!row.failure.ok()) {
      ++stats.failing_logs;
      stats.pinned_bytes += row.pinned_bytes;
      return report(row.failure, std::nullopt);
    }
    if (!row.compacts) return;
    const model::LogSummary& log = row.facts.summary;
    // A process that has just started gets an hour for what it has found.
    const bool late = log.oldest && log.oldest->created_ms < now_ms - ToMillis(kCompactionLateAfter) &&
                      log.listed_ms < now_ms - ToMillis(std::chrono::hours(1));
    if (!row.facts.quarantined.empty() && row.facts.quarantined.back().range.end > log.marker) {
      report(Corrupt(row.facts.quarantined.back().reason), std::nullopt);
    } else if (table.IsHeld(row)) {
      report(Unavailable("a hold keeps its trimmed files; see \"lakestream hold list\""), ObstacleCause::kHeld);
    } else if (late) {
      report(Unavailable("a record has waited for 21 hours; see \"lakestream compact --dry-run\""),
             ObstacleCause::kLate);
    }
  });
  obstacles.KeepOnly(kCompactionJobName, [&obstructed](LogId log) { return obstructed.contains(log); });
  const MutexLock lock(mutex_);
  stats.compaction = stats_.compaction;
  AddTo(&stats.compaction, round);
  stats_ = std::move(stats);
}

Task<Result<model::PassEnd>> CompactionJob::Pass(OpContext context, SweepShare share, Status listed) {
  const MonotonicTime started = runtime.Now();
  if (survey_) co_await SpareExpiring();
  const Status surveyed = co_await ExpediteIfDue(context);
  const SummaryTable::DueMs due_ms = [this](LogRow& row, const model::LogVisit& visit, std::int64_t now_ms) {
    const bool expedited = expedited_.contains(row.log());
    if (expedited || !row.failure.ok()) row.lifetime_ms.reset();
    if (row.lifetime_ms || (!row.compacts && !expedited)) return std::optional<std::int64_t>();
    return std::optional(model::CompactionDueMs(row.facts.summary, visit, compactor_->options().plan, now_ms));
  };
  const std::vector<NamedLog> due = table.Choose(LogJobKind::kCompaction, kRecheckedCompactions, due_ms);
  PassTally tally;
  const CompactionTold visited = [&](const auto& log, const auto& outcome) { Note(log, outcome, false, tally); };
  const CompactionTold swept = [&](const auto& log, const auto& outcome) { Note(log, outcome, true, tally); };
  CompactionRound round;
  Status passed;
  for (std::size_t from = 0; from < due.size() && passed.ok(); from += LogGroups::kMost) {
    passed = co_await CompactGroup(*compactor_, context, GroupAt(due, from), nullptr, visited, round);
  }
  if (passed.ok() && sweeps()) {
    passed = co_await sweeper_.Pass(context, share, swept, round);
    members_.AskForHelp(share.is_first() && sweeper_.overloaded());
  }
  tally.NoteStatus(passed.ok() ? listed : passed);
  members_.NoteCompactionPass(tally.succeeded, tally.failed);
  Review(round);
  LS_CO_TRY(passed);
  const CompactionTotals& totals = round.totals;
  LogPass(totals.compacted + totals.trimmed + totals.stuck > 0, kCompactionJobName, runtime.Now() - started,
          fmt::format("logs={} compacted={} trimmed={} waiting={} failed={} left_alone={} payload_bytes={} files={} "
                      "file_bytes={} objects_read={}",
                      round.logs, totals.compacted, totals.trimmed, totals.waiting, totals.stuck, totals.left_alone,
                      totals.payload_bytes, round.files, totals.file_bytes, totals.objects_read));
  if (round.more) co_return model::PassEnd::kMore;
  LS_CO_TRY(listed);
  LS_CO_TRY(surveyed);
  co_return model::PassEnd::kDone;
}

Task<Status> CompactionJob::Stop(OpContext context) {
  co_await sweeper_.Stop();
  co_return co_await compactor_->Stop(std::move(context));
}

UpkeepStats CompactionJob::stats() const {
  const MutexLock lock(mutex_);
  return stats_;
}

}  // namespace lakestream
