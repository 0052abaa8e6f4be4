#include "log/upkeep/retention_job.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "base/logging.h"
#include "base/try.h"
#include "log/compactor/shard_watch.h"
#include "log/fields/log_fields.h"
#include "log/upkeep/upkeep.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr std::int64_t kRetentionLateAfterMs = 300'000;

/// Whether the first entry that was kept has been over a limit for longer than promised. When it passed a limit on
/// size is unknown, so its append counts.
bool IsLongOverLimit(const model::LogSummary& log, const RetentionOutcome& outcome, std::int64_t now_ms) {
  if (outcome.expires_ms && *outcome.expires_ms <= now_ms) return *outcome.expires_ms < now_ms - kRetentionLateAfterMs;
  return log.first && log.first->end > outcome.after && log.first->created_ms < now_ms - kRetentionLateAfterMs;
}

}  // namespace

std::vector<NamedLog> RetentionJob::Choose() {
  constexpr std::size_t kRechecks = 32;
  std::vector<LogId> own;
  const SummaryTable::DueMs due_ms = [&own](LogRow& row, const model::LogVisit& visit, std::int64_t now_ms) {
    if (!row.retains) return std::optional<std::int64_t>();
    own.push_back(row.log());
    return std::optional(row.retention ? model::RetentionDueMs(row.facts.summary, visit, *row.retention, now_ms)
                                       : now_ms);
  };
  std::vector<NamedLog> due = table.Choose(LogJobKind::kRetention, kRechecks, due_ms);
  obstacles.KeepOnly(kRetentionJobName, [&own](LogId log) { return std::ranges::binary_search(own, log); });
  return due;
}

void RetentionJob::Note(const NamedLog& log, const model::RetentionRules& rules, const RetentionOutcome& outcome) {
  const bool failed = outcome.kind == RetentionOutcome::Kind::kFailed;
  // What ends a wait, such as a hold's release, need not change the log. Only its last record waits for an append.
  const bool waits =
      outcome.obstacle != RetentionObstacle::kNone && outcome.obstacle != RetentionObstacle::kLastIndexRecord;
  const bool unfinished = waits || outcome.held || !outcome.status.ok();
  const std::int64_t due_ms = unfinished ? model::kDueNow : outcome.expires_ms.value_or(model::kNeverDue);
  bool late = false;
  table.Update(outcome.log, [&](LogRow& row) {
    late = IsLongOverLimit(row.facts.summary, outcome, ToMillis(runtime.clock.Wall()));
    // Rules that the table has not seen may be changed back before it does.
    if (row.retention == rules) row.visit(LogJobKind::kRetention).due_ms = due_ms;
  });
  if (outcome.obstacle == RetentionObstacle::kTable && late && !failed) {
    const Status why = Unavailable(
        "expired records are kept for the topic's table, which only a gateway writes; see \"lakestream table list\"");
    return obstacles.Note(kRetentionJobName, outcome.log, WithLog(why, log), ObstacleCause::kLate);
  }
  if (outcome.held && !failed) {
    const Status why = Unavailable(RetentionObstacleText(RetentionObstacle::kHold));
    return obstacles.Note(kRetentionJobName, outcome.log, WithLog(why, log), ObstacleCause::kHeld);
  }
  obstacles.Note(kRetentionJobName, outcome.log, failed ? WithLog(outcome.status, log) : OkStatus());
}

/// Cached rules could trim what the stream has since been told to keep. Removes the logs of streams that are gone or
/// cannot be read; they stay due.
Task<Status> RetentionJob::UseCurrentConfigs(OpContext context, std::vector<NamedLog>* logs) {
  std::map<const StreamMetadata*, std::size_t> places;
  std::vector<Task<Result<StreamCache::StreamPtr>>> reads;
  for (const NamedLog& log : *logs) {
    if (places.emplace(log.stream.get(), reads.size()).second) reads.push_back(streams.Current(context, log.stream));
  }
  const std::vector<Result<StreamCache::StreamPtr>> current = co_await WhenAll(runtime, std::move(reads));
  Status failure;
  std::vector<NamedLog> kept;
  for (const NamedLog& log : *logs) {
    const Result<StreamCache::StreamPtr>& stream = current[places.at(log.stream.get())];
    const StatusCode code = stream.status().code();
    if (stream.ok() && std::cmp_less(log.partition, (*stream)->logs.size()))
      kept.push_back(NamedLog{*stream, log.partition});
    if (failure.ok() && code != StatusCode::kNotFound && code != StatusCode::kCorrupt) failure = stream.status();
  }
  *logs = std::move(kept);
  co_return failure;
}

Task<Status> RetentionJob::RetainShard(OpContext context, std::vector<NamedLog> logs, RetentionRound* round,
                                       PassTally* tally) {
  RetentionTold told;
  told.log = [this, tally](const NamedLog& log, const model::RetentionRules& rules, const RetentionOutcome& outcome) {
    Note(log, rules, outcome);
    if (outcome.kind == RetentionOutcome::Kind::kTrimmed) ++tally->succeeded;
    if (outcome.kind != RetentionOutcome::Kind::kFailed) return;
    tally->NoteStatus(outcome.status);
    LogMessage(LogLevel::kWarning, "the retention of a log failed", WithLog(outcome.status, log));
  };
  told.refused = [this](const StreamMetadata& stream, const Status& why) {
    const Status named = why.With("stream", LogicalIdOf(stream).ToString());
    LogMessage(LogLevel::kWarning, "invalid retention property; nothing of the stream is trimmed", named);
    obstacles.Note(kRetentionJobName, stream.logs.front(), named);
  };
  Status failure;
  for (std::size_t from = 0; from < logs.size(); from += LogGroups::kMost) {
    std::vector<NamedLog> group = GroupAt(logs, from);
    const Status current = co_await UseCurrentConfigs(context, &group);
    if (failure.ok()) failure = current;
    const model::DefaultRetention fallback = co_await RecheckDefaultRetention(runtime, meta, context, default_);
    LS_CO_TRY(co_await RetainGroup(*retainer_, context, std::move(group), fallback, told, *round));
  }
  co_return failure;
}

Task<Status> RetentionJob::Pass(OpContext context, Status listed) {
  const MonotonicTime started = runtime.Now();
  default_ = model::DefaultRetention();
  if (std::ranges::any_of(streams.streams(), model::InheritsRetention, &StreamMetadata::properties)) {
    default_ = co_await ReadDefaultRetention(runtime, meta, context);
    table.SetDefaultRetention(default_);
  }
  struct Shard {
    std::vector<NamedLog> logs;
    RetentionRound round;
    PassTally tally;
  };
  std::map<ShardId, Shard> shards;
  std::vector<Task<Status>> tasks;
  for (auto& [id, logs] : GroupByShard(meta, Choose(), &NamedLog::log)) {
    Shard* shard = &shards[id];
    shard->logs = std::move(logs);
    ShardWork work = [this, shard](OpContext watched) {
      return RetainShard(std::move(watched), shard->logs, &shard->round, &shard->tally);
    };
    tasks.push_back(WhileShardResponds(runtime, meta, context, Partition::OfLog(shard->logs.front().log()),
                                       kJobShardTimeout, std::move(work)));
  }
  const std::vector<Status> ended = co_await WhenAll(runtime, std::move(tasks));
  RetentionRound round;
  PassTally tally;
  for (const auto& [id, shard] : shards) {
    AddTo(&round, shard.round);
    tally.succeeded += shard.tally.succeeded;
    tally.failed += shard.tally.failed;
  }
  const auto failure = std::ranges::find_if_not(ended, &Status::ok);
  const Status passed = listed.ok() && failure != ended.end() ? *failure : listed;
  tally.NoteStatus(passed);
  members_.NoteRetentionPass(tally.succeeded, tally.failed);
  LogPass(round.trimmed_logs + round.failed > 0, kRetentionJobName, runtime.Now() - started,
          fmt::format("logs={} trimmed={} failed={} records={} bytes={} index_records={} files={} reclaimed_bytes={}",
                      round.logs, round.trimmed_logs, round.failed, round.records, round.bytes, round.index_records,
                      round.files, round.reclaimed_bytes));
  const MutexLock lock(mutex_);
  AddTo(&sum_, round);
  co_return passed;
}

bool RetentionJob::MayBecomeUrgent() {
  bool limited = false;
  table.ForEach([&](LogRow& row) { limited |= row.retention && row.retention->bytes; });
  return limited && every_ <= UpkeepOptions().retain_every;
}

bool RetentionJob::IsUrgent() {
  bool urgent = false;
  table.ForEach([&](LogRow& row) {
    if (!row.retains || !row.retention) return;
    urgent |= model::RetentionIsUrgent(row.facts.summary, row.visit(LogJobKind::kRetention), *row.retention);
  });
  return urgent;
}

RetentionRound RetentionJob::stats() const {
  const MutexLock lock(mutex_);
  return sum_;
}

}  // namespace lakestream
