#include "log/upkeep/idle_logs.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "base/try.h"
#include "format/gateway_keys.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/trim/log_start.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

/// Fewer logs are simply visited.
constexpr std::size_t kMinIdleLogs = 64;
constexpr std::size_t kIdleLogsPerCall = 250;
constexpr Duration kIdleLogsTimeout = std::chrono::seconds(5);
/// A log with more records that await compaction is visited.
constexpr int kMaxIdleRecords = 16;

/// A log that has entries.
struct WrittenLog {
  std::size_t place = 0;  ///< in its batch
  MetadataRecord last;
};

struct IndexedSpan {
  model::PlanRecord plan;
  model::IndexSpan span;
};

Result<IndexedSpan> DecodeSpan(const MetadataRecord& stored) {
  LS_ASSIGN(const IndexKey key, IndexKey::Decode(stored.key));
  LS_ASSIGN(const EntryIndexValue index, DecodeEntryIndex(stored.value.span(), stored.key));
  LS_ASSIGN(model::PlanRecord plan, model::PlanRecordOf(key, index, stored.created_ms));
  LS_ASSIGN(const model::IndexSpan span, model::SpanOf(key, index));
  return IndexedSpan{std::move(plan), span};
}

Result<Offset> DecodeOptionalMarker(const ReadAnswer& stored) {
  return stored ? DecodeTrimMarker(stored->value.text(), stored->key) : Result<Offset>(Offset(0));
}

LogId IdOf(LogId log) { return log; }
LogId IdOf(const RetainedLog& log) { return log.log; }

/// The batches of each shard, so that a shard that does not respond is tried only once.
template <class Log>
std::map<ShardId, std::vector<std::vector<Log>>> IdleBatches(MetadataStore& meta, const std::vector<Log>& logs) {
  std::map<ShardId, std::vector<std::vector<Log>>> shards;
  if (logs.size() < kMinIdleLogs) return shards;
  for (const Log& log : logs) {
    std::vector<std::vector<Log>>& batches = shards[meta.ShardIdOf(Partition::OfLog(IdOf(log)))];
    if (batches.empty() || batches.back().size() == kIdleLogsPerCall) batches.emplace_back();
    batches.back().push_back(log);
  }
  return shards;
}

/// Adds a default outcome for each empty log, and returns the others.
template <class Log, class Outcome>
Task<Result<std::vector<WrittenLog>>> SkipEmptyLogs(MetadataStore& meta, OpContext context,
                                                    const std::vector<Log>* logs, std::vector<Outcome>* idle) {
  std::vector<ReadRequest> requests;
  for (const Log& log : *logs) {
    requests.push_back({Partition::OfLog(IdOf(log)), LastIndexKey(IdOf(log)), KeyComparison::kFloor});
  }
  LS_CO_ASSIGN(std::vector<ReadAnswer> answers, co_await meta.Read(std::move(context), std::move(requests)));
  std::vector<WrittenLog> written;
  for (std::size_t i = 0; i < answers.size(); ++i) {
    const LogId log = IdOf((*logs)[i]);
    if (answers[i] && IsIndexKeyOf(answers[i]->key, log)) {
      written.push_back({i, *std::move(answers[i])});
    } else {
      idle->emplace_back().log = log;
    }
  }
  co_return written;
}

/// Plans from the same records as a pass, and fails if the log needs one.
Task<Result<CompactionOutcome>> PlanIfIdle(MetadataStore& meta, OpContext context, LogId log, MetadataRecord last,
                                           ReadAnswer stored, model::CompactionSituation situation,
                                           const model::CompactionOptions* options) {
  const Status needed = PreconditionFailed("the log needs a visit");
  if (stored) {
    LS_CO_ASSIGN(const CompactionRecord record, DecodeCompactionRecord(stored->value.text(), log));
    const auto* const state = std::get_if<CompactionIdle>(&record.state);
    if (state == nullptr || !record.quarantined.empty()) co_return needed;
    situation.state = model::CompactionState::kIdle;
    situation.next = state->next;
  }
  LS_CO_ASSIGN(const IndexedSpan newest, DecodeSpan(last));
  ScanPage page;
  if (newest.span.start == Offset(0) || newest.span.end == situation.next) {
    page.records.push_back(std::move(last));
  } else {
    const KeyRange range{Partition::OfLog(log), IndexKeyFloorOf(log, situation.next), LastIndexKey(log)};
    LS_CO_ASSIGN(page, co_await meta.Scan(std::move(context), range, "", kMaxIdleRecords));
    if (page.next) co_return needed;
  }
  model::CompactionPlan plan(*options, situation);
  for (const MetadataRecord& record : page.records) {
    LS_CO_ASSIGN(IndexedSpan decoded, DecodeSpan(record));
    if (plan.wants_more()) plan.Add(std::move(decoded.plan));
  }
  CompactionOutcome outcome;
  outcome.log = log;
  outcome.decision = plan.Finish();
  if (outcome.decision.kind != model::CompactionDecision::Kind::kNothing) co_return needed;
  co_return outcome;
}

Task<Status> AddIdleOfCompaction(Runtime& runtime, MetadataStore& meta, OpContext context,
                                 const std::vector<LogId>* logs, const model::CompactionOptions* options,
                                 std::vector<CompactionOutcome>* idle) {
  LS_CO_ASSIGN(const std::vector<WrittenLog> written, co_await SkipEmptyLogs(meta, context, logs, idle));
  if (written.empty()) co_return OkStatus();
  std::vector<ReadRequest> requests;
  for (const WrittenLog& one : written) {
    const LogId log = (*logs)[one.place];
    requests.push_back({Partition::OfLog(log), CompactionRecordKey(log)});
    requests.push_back({Partition::OfLog(log), TrimMarkerKey(log)});
  }
  LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await meta.Read(context, std::move(requests)));
  std::vector<Task<Result<CompactionOutcome>>> plans;
  for (std::size_t i = 0; i < written.size(); ++i) {
    const Result<Offset> marker = DecodeOptionalMarker(answers[2 * i + 1]);
    if (!marker.ok()) continue;
    model::CompactionSituation situation;
    situation.trim_marker = *marker;
    situation.now_ms = ToMillis(runtime.clock.Wall());
    const LogId log = (*logs)[written[i].place];
    plans.push_back(PlanIfIdle(meta, context, log, written[i].last, answers[2 * i], situation, options));
  }
  std::vector<Result<CompactionOutcome>> planned = co_await WhenAll(runtime, std::move(plans));
  for (Result<CompactionOutcome>& outcome : planned) {
    if (outcome.ok()) idle->push_back(*std::move(outcome));
  }
  co_return context.Check(runtime.Now());
}

/// Nothing if the log needs a visit.
std::optional<RetentionOutcome> RetainIfIdle(RetainedLog log, const IndexedSpan& first, const model::IndexSpan& last,
                                             Offset marker, const LogStart& start, std::int64_t now_ms) {
  const bool lags_log_start = std::min(start.start, last.start) > marker;
  if (start.cleaned || lags_log_start || first.span.end <= marker) return std::nullopt;
  RetentionOutcome outcome;
  outcome.log = log.log;
  outcome.after = marker;
  outcome.kept_records = last.end - std::max(first.span.start, marker);
  // Only Kafka's log start moves into the last record.
  const bool only_last = first.span.start >= last.start;
  const Offset from = only_last ? std::max({last.start, marker, start.start, start.covered}) : marker;
  if (only_last && (!log.rules.kafka_topic || from >= last.end)) return outcome;
  log.rules.table.reset();  // it only ever keeps more
  model::RetentionCut cut(log.rules, from, last.end, last.cumulative_size, now_ms);
  // The time of a PARQUET record is that of its last entry. Earlier ones may have expired, but trimming them frees no
  // space, so it is left to the rotation instead of opening a file of every log.
  const std::int64_t time = first.plan.created_ms;
  if (cut.TakeRecord(first.span, time) || cut.MayEnter(first.span, time)) return std::nullopt;
  outcome.expires_ms = cut.expires_ms();
  return outcome;
}

Task<Status> AddIdleOfRetention(Runtime& runtime, MetadataStore& meta, OpContext context,
                                const std::vector<RetainedLog>* logs, std::vector<RetentionOutcome>* idle) {
  LS_CO_ASSIGN(const std::vector<WrittenLog> written, co_await SkipEmptyLogs(meta, context, logs, idle));
  if (written.empty()) co_return OkStatus();
  std::vector<ReadRequest> requests;
  for (const WrittenLog& one : written) {
    const LogId log = (*logs)[one.place].log;
    requests.push_back({Partition::OfLog(log), FirstIndexKey(log), KeyComparison::kCeiling});
    requests.push_back({Partition::OfLog(log), TrimMarkerKey(log)});
    requests.push_back({Partition::OfLog(log), LogStartKey(log)});
  }
  LS_CO_ASSIGN(const std::vector<ReadAnswer> answers, co_await meta.Read(context, std::move(requests)));
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  for (std::size_t i = 0; i < written.size(); ++i) {
    const RetainedLog& log = (*logs)[written[i].place];
    if (!answers[3 * i] || !IsIndexKeyOf(answers[3 * i]->key, log.log)) continue;
    const Result<IndexedSpan> first = DecodeSpan(*answers[3 * i]);
    const Result<IndexedSpan> last = DecodeSpan(written[i].last);
    const Result<Offset> marker = DecodeOptionalMarker(answers[3 * i + 1]);
    const Result<LogStart> start = DecodeLogStart(answers[3 * i + 2]);
    if (!first.ok() || !last.ok() || !marker.ok() || !start.ok()) continue;
    std::optional<RetentionOutcome> outcome = RetainIfIdle(log, *first, last->span, *marker, *start, now_ms);
    if (outcome) idle->push_back(*std::move(outcome));
  }
  co_return OkStatus();
}

}  // namespace

Task<std::vector<CompactionOutcome>> FindIdleLogs(Runtime& runtime, MetadataStore& meta, OpContext context,
                                                  std::vector<LogId> logs, model::CompactionOptions options) {
  std::vector<CompactionOutcome> idle;
  const auto shards = IdleBatches(meta, logs);
  for (const auto& shard : shards) {
    for (const std::vector<LogId>& batch : shard.second) {
      const OpContext call = context.WithDeadline(runtime.Now() + kIdleLogsTimeout);
      const Status status = co_await AddIdleOfCompaction(runtime, meta, call, &batch, &options, &idle);
      if (!status.ok()) break;
    }
  }
  co_return idle;
}

Task<std::vector<RetentionOutcome>> FindIdleLogs(Runtime& runtime, MetadataStore& meta, OpContext context,
                                                 std::vector<RetainedLog> logs) {
  std::vector<RetentionOutcome> idle;
  const auto shards = IdleBatches(meta, logs);
  for (const auto& shard : shards) {
    for (const std::vector<RetainedLog>& batch : shard.second) {
      const OpContext call = context.WithDeadline(runtime.Now() + kIdleLogsTimeout);
      const Status status = co_await AddIdleOfRetention(runtime, meta, call, &batch, &idle);
      if (!status.ok()) break;
    }
  }
  co_return idle;
}

}  // namespace lakestream
