#include "log/upkeep/retention_job.h"

#include <map>

#include "base/logging.h"
#include "base/try.h"
#include "log/compactor/shard_watch.h"
#include "log/fields/log_fields.h"
#include "log/upkeep/idle_logs.h"
#include "runtime/when_all.h"

namespace lakestream {

/// Cached rules will do: nothing is trimmed, and a change of the rules makes the logs due.
Task<void> RetentionJob::SkipIdle(OpContext context, std::vector<NamedLog>* logs) {
  std::vector<RetainedLog> unknown;
  for (const NamedLog& log : *logs) {
    if (!due_.IsNew(log.log())) continue;
    const Result<model::RetentionRules> rules = model::RetentionRulesOf(log.stream->properties, default_);
    if (rules.ok()) unknown.push_back(RetainedLog{log.log(), *rules});
  }
  const std::vector<RetentionOutcome> idle =
      co_await FindIdleLogs(runtime_, meta_, std::move(context), std::move(unknown));
  for (const RetentionOutcome& outcome : idle) due_.Note(outcome);
  EraseLogsOf(idle, logs);
}

/// Cached rules could trim what the stream has since been told to keep. Removes the logs of streams that are gone or
/// cannot be read; they stay due.
Task<Status> RetentionJob::UseCurrentConfigs(OpContext context, std::vector<NamedLog>* logs) {
  std::map<const StreamMetadata*, std::size_t> places;
  std::vector<Task<Result<StreamCache::StreamPtr>>> reads;
  for (const NamedLog& log : *logs) {
    if (places.emplace(log.stream.get(), reads.size()).second) reads.push_back(streams_.Current(context, log.stream));
  }
  const std::vector<Result<StreamCache::StreamPtr>> current = co_await WhenAll(runtime_, std::move(reads));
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
  told.log = [this, tally](const NamedLog& log, const model::RetentionRules&, const RetentionOutcome& outcome) {
    due_.Note(outcome);
    if (outcome.kind == RetentionOutcome::Kind::kTrimmed) ++tally->succeeded;
    if (outcome.kind != RetentionOutcome::Kind::kFailed) return;
    tally->NoteStatus(outcome.status);
    LogMessage(LogLevel::kWarning, "the retention of a log failed", WithLog(outcome.status, log));
  };
  told.refused = [](const StreamMetadata& stream, const Status& why) {
    LogMessage(LogLevel::kWarning, "invalid retention property; nothing of the stream is trimmed",
               why.With("stream", LogicalIdOf(stream).ToString()));
  };
  Status failure;
  for (std::size_t from = 0; from < logs.size(); from += LogGroups::kMost) {
    std::vector<NamedLog> group = GroupAt(logs, from);
    const Status current = co_await UseCurrentConfigs(context, &group);
    if (failure.ok()) failure = current;
    const model::DefaultRetention fallback = co_await RecheckDefaultRetention(runtime_, meta_, context, default_);
    if (fallback != default_) default_rechecked_ = true;
    LS_CO_TRY(co_await RetainGroup(*retainer_, context, std::move(group), fallback, told, *round));
  }
  co_return failure;
}

/// A change of the default moves no hint, so it makes the logs that follow it due.
Task<void> RetentionJob::RefreshDefault(OpContext context) {
  std::vector<StreamCache::StreamPtr> following = streams_.streams();
  std::erase_if(following, [](const auto& stream) { return !model::InheritsRetention(stream->properties); });
  model::DefaultRetention current;
  if (!following.empty()) current = co_await ReadDefaultRetention(runtime_, meta_, std::move(context));
  const bool changed = std::exchange(default_, current) != current;
  if (!default_rechecked_.exchange(false) && !changed) co_return;
  for (const StreamCache::StreamPtr& stream : following) {
    for (const LogId log : stream->logs) due_.MakeDue(log);
  }
}

Task<Status> RetentionJob::Pass(OpContext context, LogShare share, RetentionRound* round, PassTally* tally) {
  co_await RefreshDefault(context);
  struct Shard {
    std::vector<NamedLog> logs;
    RetentionRound round;
    PassTally tally;
  };
  std::map<ShardId, Shard> shards;
  DueLogs::Chosen due = due_.Choose(streams_.streams(), share);
  co_await SkipIdle(context, &due.logs);
  std::vector<Task<Status>> tasks;
  for (auto& [id, logs] : GroupByShard(meta_, std::move(due.logs), &NamedLog::log)) {
    Shard* shard = &shards[id];
    shard->logs = std::move(logs);
    ShardWork work = [this, shard](OpContext watched) {
      return RetainShard(std::move(watched), shard->logs, &shard->round, &shard->tally);
    };
    tasks.push_back(WhileShardResponds(runtime_, meta_, context, Partition::OfLog(shard->logs.front().log()),
                                       kJobShardTimeout, std::move(work)));
  }
  const std::vector<Status> ended = co_await WhenAll(runtime_, std::move(tasks));
  for (const auto& [id, shard] : shards) {
    AddTo(round, shard.round);
    tally->succeeded += shard.tally.succeeded;
    tally->failed += shard.tally.failed;
  }
  for (const Status& status : ended) LS_CO_TRY(status);
  co_return OkStatus();
}

}  // namespace lakestream
