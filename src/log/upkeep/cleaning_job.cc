#include "log/upkeep/cleaning_job.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "format/log_records.h"
#include "log/catalog/stored_cleaning_defaults.h"

namespace lakestream {
namespace {

constexpr Duration kCleaningLookupTimeout = std::chrono::seconds(5);
/// A log whose pass fails waits this many times as long as the pass ran, up to the maximum, so that it leaves most of
/// the job's time to others.
constexpr int kPausePerFailedCleaning = 10;
constexpr Duration kMaxCleaningBackoff = std::chrono::minutes(30);

bool CleaningIsOff(const StreamCache::StreamPtr& stream) {
  const std::optional<model::CleaningRules> rules = model::ParseCleaningRules(stream->properties);
  return !rules || !rules->enabled;
}

Task<Result<bool>> StillAllows(OpContext context, MetadataStore* meta, StreamCache* streams,
                               StreamCache::StreamPtr stream, model::CleaningRules applied) {
  const Result<StreamCache::StreamPtr> current = co_await streams->Current(context, stream);
  if (current.status().code() == StatusCode::kNotFound) co_return false;
  LS_CO_TRY(current.status());
  LS_CO_ASSIGN(const std::optional<model::CleaningRules> rules, co_await ReadCleaningRules(*meta, context, *current));
  co_return rules && rules->enabled && rules->min_lag_ms <= applied.min_lag_ms &&
      rules->delete_retention_ms <= applied.delete_retention_ms;
}

}  // namespace

Task<Result<std::optional<model::CleaningRules>>> ReadCleaningRules(MetadataStore& meta, OpContext context,
                                                                    StreamCache::StreamPtr stream) {
  LS_CO_ASSIGN(const model::CleaningDefaults defaults,
               co_await ReadCleaningDefaults(meta, std::move(context), stream->properties));
  co_return model::CleaningRulesOf(stream->properties, defaults);
}

CleaningConsent ConsentOfStream(MetadataStore& meta, StreamCache& streams, const StreamCache::StreamPtr& stream,
                                const model::CleaningRules& applied) {
  return [&meta, &streams, stream, applied](OpContext context) {
    return StillAllows(std::move(context), &meta, &streams, stream, applied);
  };
}

CleaningJob::CleaningJob(Runtime& runtime, MetadataStore& meta, StreamCache& streams,
                         std::unique_ptr<LogCleaner> cleaner, Duration every)
    : runtime_(runtime),
      meta_(meta),
      streams_(streams),
      cleaner_(std::move(cleaner)),
      due_(runtime, meta, every, model::VisitSchedule::kMaxDoublings) {}

Task<Status> CleaningJob::Visit(OpContext context, NamedLog log) {
  const MonotonicTime started = runtime_.Now();
  const OpContext brief = context.WithDeadline(started + kCleaningLookupTimeout);
  LS_CO_ASSIGN(const ReadAnswer fence,
               co_await meta_.Get(brief, Partition::OfLog(log.log()), WriteFenceKey(log.log())));
  // The cached config could remove what the topic has since been told to keep.
  const Result<StreamCache::StreamPtr> stream = co_await streams_.Current(brief, log.stream);
  if (fence || stream.status().code() == StatusCode::kNotFound) co_return OkStatus();
  LS_CO_TRY(stream.status());
  LS_CO_ASSIGN(const std::optional<model::CleaningRules> rules, co_await ReadCleaningRules(meta_, brief, *stream));
  if (!rules || !rules->enabled) co_return OkStatus();

  const CleaningConsent consent = ConsentOfStream(meta_, streams_, *stream, *rules);
  const Result<CleaningOutcome> outcome = co_await cleaner_->Visit(context, log.log(), *rules, consent);
  const Duration took = runtime_.Now() - started;
  if (!outcome.ok()) {
    may_hold_claims_ = true;
    LS_CO_TRY(context.Check(runtime_.Now()));
    const bool damaged = outcome.status().code() == StatusCode::kCorrupt;
    const Duration pause = damaged ? std::max<Duration>(due_.every(), std::chrono::minutes(10)) : due_.every();
    const Duration backoff = std::min<Duration>(took * kPausePerFailedCleaning, kMaxCleaningBackoff);
    retry_at_[log.log()] = runtime_.Now() + std::max(pause, backoff);
    if (outcome.status().code() == StatusCode::kFenced) co_return OkStatus();
    LogMessage(LogLevel::kWarning, "the compaction by key of a log failed",
               outcome.status().With("stream", log.stream_name()).With("partition", log.partition));
    co_return OkStatus();
  }
  due_.Note(log.log(), static_cast<std::uint64_t>(outcome->end.value()), outcome->due_ms);
  if (outcome->kind == CleaningOutcome::Kind::kOldGateway && !std::exchange(warned_of_old_gateway_, true)) {
    LogMessage(LogLevel::kWarning, "compaction by key waits until no gateway of an earlier release is running");
  }
  if (outcome->kind != CleaningOutcome::Kind::kCleaned) co_return OkStatus();
  LogMessage(LogLevel::kInfo,
             fmt::format("compacted by key stream={} partition={} end={} records={} removed={} input_bytes={} "
                         "segments={} segment_bytes={} partial={} seconds={:.3f}",
                         log.stream_name(), log.partition, outcome->end.value(), outcome->records, outcome->removed,
                         outcome->input_bytes, outcome->segments, outcome->segment_bytes, outcome->partial,
                         std::chrono::duration<double>(took).count()));
  co_return OkStatus();
}

/// A new default changes neither a log nor, as a rule, its stream's revision.
Task<Status> CleaningJob::NoticeNewDefaults(OpContext context, const std::vector<StreamCache::StreamPtr>* streams) {
  const OpContext brief = context.WithDeadline(runtime_.Now() + kCleaningLookupTimeout);
  LS_CO_ASSIGN(const model::CleaningDefaults current, co_await ReadCleaningDefaults(meta_, brief, model::ConfigMap()));
  if (std::exchange(defaults_, current) == current) co_return OkStatus();
  for (const StreamCache::StreamPtr& stream : *streams) {
    for (const LogId log : stream->logs) due_.MakeDue(log);
  }
  co_return OkStatus();
}

Task<Result<model::PassEnd>> CleaningJob::Pass(OpContext context, LogShare share) {
  if (may_hold_claims_) {
    const Status ended = co_await cleaner_->Stop(context.WithDeadline(runtime_.Now() + kCleaningLookupTimeout));
    may_hold_claims_ = !ended.ok();
  }
  std::vector<StreamCache::StreamPtr> streams = streams_.streams();
  std::erase_if(streams, CleaningIsOff);
  if (!streams.empty()) LS_CO_TRY(co_await NoticeNewDefaults(context, &streams));
  std::erase_if(retry_at_, [this](const auto& entry) { return entry.second <= runtime_.Now(); });
  const DueLogs::Chosen chosen = due_.Choose(streams, share);
  std::set<ShardId> failed_shards;
  Status failure;
  for (const NamedLog& log : chosen.logs) {
    const ShardId shard = meta_.ShardIdOf(Partition::OfLog(log.log()));
    if (retry_at_.contains(log.log()) || failed_shards.contains(shard)) continue;
    const Status visited = co_await Visit(context, log);
    LS_CO_TRY(context.Check(runtime_.Now()));
    if (visited.ok()) continue;
    failure = visited;
    failed_shards.insert(shard);
    // The fault may be the stream's own, so the next passes begin with other logs.
    retry_at_[log.log()] = runtime_.Now() + due_.every() * kPausePerFailedCleaning;
  }
  LS_CO_TRY(failure);
  co_return model::PassEnd::kDone;
}

}  // namespace lakestream
