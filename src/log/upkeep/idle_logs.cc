#include "log/upkeep/idle_logs.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/try.h"
#include "log/fields/log_fields.h"
#include "log/key_ranges.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

/// Fewer logs are simply visited.
constexpr std::size_t kMinIdleLogs = 64;
constexpr std::size_t kIdlePlansAtOnce = 250;
constexpr Duration kIdleLogsTimeout = std::chrono::seconds(5);
/// A log with more records that await compaction is visited.
constexpr int kMaxIdleRecords = 16;

struct IndexedSpan {
  model::PlanRecord plan;
  model::IndexSpan span;
};

Result<IndexedSpan> DecodeSpan(const Result<StoredIndex>& stored) {
  LS_TRY(stored.status());
  LS_ASSIGN(model::PlanRecord plan, model::PlanRecordOf(stored->key, stored->index, stored->created_ms));
  LS_ASSIGN(const model::IndexSpan span, model::SpanOf(stored->key, stored->index));
  return IndexedSpan{std::move(plan), span};
}

struct WrittenLog {
  MetadataRecord last;
  LogFields fields;
};

/// Those of a shard that does not respond are in neither list.
struct SortedLogs {
  std::vector<LogId> empty;
  std::vector<WrittenLog> written;
};

/// Reads `query` only for the logs that have entries.
Task<SortedLogs> SortOutEmptyLogs(Runtime& runtime, MetadataStore& meta, OpContext context, std::vector<LogId> logs,
                                  LogQuery query) {
  SortedLogs sorted;
  if (logs.size() < kMinIdleLogs) co_return sorted;
  auto ends = co_await ReadLogFieldsByShard(runtime, meta, context, logs, LogQuery(LastIndexKey), kIdleLogsTimeout);
  logs.clear();
  for (const Result<LogFields>& end : ends) {
    if (end.ok()) (end->stored(LastIndexKey) ? logs : sorted.empty).push_back(end->log());
  }
  std::erase_if(ends, [](const Result<LogFields>& end) { return !end.ok() || !end->stored(LastIndexKey); });
  auto fields = co_await ReadLogFieldsByShard(runtime, meta, context, logs, query, kIdleLogsTimeout);
  for (std::size_t i = 0; i < logs.size(); ++i) {
    if (fields[i].ok()) sorted.written.push_back({*ends[i]->stored(LastIndexKey), *std::move(fields[i])});
  }
  co_return sorted;
}

/// Plans from the same records as a pass, and fails if the log needs one.
Task<Result<CompactionOutcome>> PlanIfIdle(Runtime& runtime, MetadataStore& meta, OpContext context,
                                           const WrittenLog* written, const model::CompactionOptions* options) {
  const Status needed = PreconditionFailed("the log needs a visit");
  const LogId log = written->fields.log();
  LS_CO_ASSIGN(const CompactionRecord compaction, written->fields.compaction());
  const auto* const state = std::get_if<CompactionIdle>(&compaction.state);
  if (state == nullptr || !compaction.quarantined.empty()) co_return needed;
  model::CompactionSituation situation;
  situation.next = state->next;
  situation.now_ms = ToMillis(runtime.clock.Wall());
  LS_CO_ASSIGN(situation.trim_marker, written->fields.trim_marker());
  LS_CO_ASSIGN(const IndexedSpan newest, DecodeSpan(StoredIndex::Decode(written->last)));
  ScanPage page;
  if (newest.span.start == Offset(0) || newest.span.end == situation.next) {
    page.records.push_back(written->last);
  } else {
    LS_CO_ASSIGN(page, co_await meta.Scan(std::move(context), IndexRangeOf(log, situation.next), "", kMaxIdleRecords));
    if (page.next) co_return needed;
  }
  model::CompactionPlan plan(*options, situation);
  for (const MetadataRecord& record : page.records) {
    LS_CO_ASSIGN(IndexedSpan decoded, DecodeSpan(StoredIndex::Decode(record)));
    if (plan.wants_more()) plan.Add(std::move(decoded.plan));
  }
  CompactionOutcome outcome;
  outcome.log = log;
  outcome.decision = plan.Finish();
  if (outcome.decision.kind != model::CompactionDecision::Kind::kNothing) co_return needed;
  co_return outcome;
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

}  // namespace

Task<std::vector<CompactionOutcome>> FindIdleLogs(Runtime& runtime, MetadataStore& meta, OpContext context,
                                                  std::vector<LogId> logs, model::CompactionOptions options) {
  const LogQuery query(CompactionRecordKey, TrimMarkerKey);
  const SortedLogs sorted = co_await SortOutEmptyLogs(runtime, meta, context, std::move(logs), query);
  std::vector<CompactionOutcome> idle;
  for (const LogId log : sorted.empty) idle.emplace_back().log = log;
  for (auto next = sorted.written.begin(); next != sorted.written.end();) {
    const OpContext call = context.WithDeadline(runtime.Now() + kIdleLogsTimeout);
    std::vector<Task<Result<CompactionOutcome>>> plans;
    for (; next != sorted.written.end() && plans.size() < kIdlePlansAtOnce; ++next) {
      plans.push_back(PlanIfIdle(runtime, meta, call, &*next, &options));
    }
    std::vector<Result<CompactionOutcome>> planned = co_await WhenAll(runtime, std::move(plans));
    for (Result<CompactionOutcome>& outcome : planned) {
      if (outcome.ok()) idle.push_back(*std::move(outcome));
    }
    if (!call.Check(runtime.Now()).ok()) break;
  }
  co_return idle;
}

Task<std::vector<RetentionOutcome>> FindIdleLogs(Runtime& runtime, MetadataStore& meta, OpContext context,
                                                 std::vector<RetainedLog> logs) {
  std::ranges::sort(logs, {}, &RetainedLog::log);
  std::vector<LogId> ids;
  for (const RetainedLog& log : logs) ids.push_back(log.log);
  const LogQuery query(FirstIndexKey, TrimMarkerKey, LogStartKey);
  const SortedLogs sorted = co_await SortOutEmptyLogs(runtime, meta, std::move(context), std::move(ids), query);
  std::vector<RetentionOutcome> idle;
  for (const LogId log : sorted.empty) idle.emplace_back().log = log;
  const std::int64_t now_ms = ToMillis(runtime.clock.Wall());
  for (const WrittenLog& written : sorted.written) {
    const RetainedLog& log = *std::ranges::lower_bound(logs, written.fields.log(), {}, &RetainedLog::log);
    const Result<IndexedSpan> first = DecodeSpan(written.fields.first());
    const Result<IndexedSpan> last = DecodeSpan(StoredIndex::Decode(written.last));
    const Result<Offset> marker = written.fields.trim_marker();
    const Result<LogStart> start = written.fields.start();
    if (!first.ok() || !last.ok() || !marker.ok() || !start.ok()) continue;
    std::optional<RetentionOutcome> outcome = RetainIfIdle(log, *first, last->span, *marker, *start, now_ms);
    if (outcome) idle.push_back(*std::move(outcome));
  }
  co_return idle;
}

}  // namespace lakestream
