#include "log/upkeep/summary_table.h"

#include <algorithm>
#include <tuple>

#include "log/compactor/compaction_look.h"
#include "log/fields/stored_offsets.h"
#include "log/holds/holds.h"
#include "log/key_ranges.h"
#include "log/writer/wal_name.h"
#include "meta/iterators.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

constexpr std::size_t kSummariesPerCall = 250;
constexpr std::size_t kRecheckedSummaries = 32;
constexpr int kSummaryPageRecords = 200;
constexpr Duration kSummaryTimeout = std::chrono::seconds(5);
/// Each log that has changed adds this much to the time between two reads of one, which bounds the store's load.
constexpr Duration kPausePerChangedLog = std::chrono::milliseconds(5);
constexpr Duration kEmbeddedPausePerChangedLog = std::chrono::microseconds(200);
constexpr Duration kMaxPauseOfOwnLog = std::chrono::seconds(45);

/// Appends the rows with the least keys.
template <class Key>
void AddLeast(std::vector<std::tuple<Key, LogId, LogRow*>> rows, std::size_t count, std::vector<LogRow*>& chosen) {
  const auto end = rows.begin() + static_cast<std::ptrdiff_t>(std::min(count, rows.size()));
  std::partial_sort(rows.begin(), end, rows.end());
  for (auto row = rows.begin(); row != end; ++row) chosen.push_back(std::get<LogRow*>(*row));
}

template <class T>
std::optional<T> IfValid(Result<T> result) {
  return result.ok() ? std::optional(*std::move(result)) : std::nullopt;
}

std::optional<model::PlanRecord> Summarize(const Result<StoredIndex>& stored, model::LogSummary& summary) {
  std::optional<model::PlanRecord> record;
  if (stored.ok()) record = IfValid(model::PlanRecordOf(stored->key, stored->index, stored->created_ms));
  if (record) std::string().swap(record->object);
  summary.unreadable |= !record && stored.status().code() != StatusCode::kNotFound;
  return record;
}

auto IdentityOf(const std::optional<model::PlanRecord>& record) {
  return record ? std::optional(std::tuple(record->end, record->created_ms, record->kind)) : std::nullopt;
}

auto IdentityOf(const LogRow::Facts& facts) {
  const model::LogSummary& log = facts.summary;
  return std::tuple(IdentityOf(log.first), IdentityOf(log.last), log.marker, log.start, facts.record_version);
}

/// Takes the record as the oldest that waits, unless it is one that the planner passes over too: another program's
/// files, or a quarantined one. Returns whether the search has ended.
bool TakeOldest(const Result<StoredIndex>& stored, LogRow::Facts& facts) {
  std::optional<model::PlanRecord> record = Summarize(stored, facts.summary);
  if (!record) return true;
  const auto end_of = [](const QuarantinedRange& one) { return one.range.end; };
  if (record->kind != FileType::kRaw || std::ranges::binary_search(facts.quarantined, record->end, {}, end_of)) {
    facts.summary.passed = record->end;
    return false;
  }
  facts.writer = TagOfWalName(model::PlanRecordOf(stored->key, stored->index, 0)->object);
  facts.summary.oldest = std::move(record);
  return true;
}

/// Returns whether the oldest waiting record is known too.
bool TakeFields(const LogFields& fields, LogRow::Facts& facts) {
  model::LogSummary& log = facts.summary;
  const Result<Offset> marker = fields.trim_marker();
  const Result<LogStart> start = fields.start();
  const Result<CompactionRecord> record = fields.compaction();
  log.unreadable = !marker.ok() || !start.ok() || !record.ok();
  log.unreadable |= FindImpossibleOffset(fields, TrimMarkerKey) || FindImpossibleOffset(fields, LogStartKey);
  if (marker.ok()) log.marker = *marker;
  if (start.ok()) log.start = *start;
  const auto earlier_first = IdentityOf(log.first);
  log.first = Summarize(fields.first(), log);
  log.last = Summarize(fields.last(), log);
  if (IdentityOf(log.first) != earlier_first) log.oldest.reset();
  if (log.first && log.first->kind == FileType::kRaw && !log.front_ms) log.front_ms = log.first->created_ms;
  if (record.ok() && facts.record_version != fields.version(CompactionRecordKey)) {
    facts.record_version = fields.version(CompactionRecordKey);
    facts.quarantined = record->quarantined;
    log.irregular = !std::holds_alternative<CompactionIdle>(record->state) || !record->quarantined.empty();
    log.passed = FirstUncompacted(*record);
    log.oldest.reset();
  }
  if (log.oldest || !fields.stored(LastIndexKey)) return true;
  if (log.first && log.first->end > log.passed && TakeOldest(fields.first(), facts)) return true;
  return log.last && log.last->end <= log.passed;
}

void MarkChanged(LogRow& row) {
  for (model::LogVisit& visit : row.visits) visit.changed = true;
}

}  // namespace

void SummaryTable::List(const std::vector<StreamCache::StreamPtr>& streams, const TableScope& scope) {
  const std::uint64_t listing = ++listings_;
  const MutexLock lock(mutex_);
  for (const StreamCache::StreamPtr& stream : streams) {
    for (std::size_t i = 0; i < stream->logs.size(); ++i) {
      const LogId log = stream->logs[i];
      const bool compacts = scope.compaction.Contains(log);
      const bool retains = scope.retention.Contains(log);
      if (!compacts && !retains && !scope.all) continue;
      LogRow& row = rows_[log];
      // A damaged catalog can list a log twice.
      if (std::exchange(row.listed_in, listing) == listing) continue;
      if (retains && !row.retains) row.facts.summary.listed_ms = ToMillis(runtime_.clock.Wall());
      row.compacts = compacts;
      row.retains = retains;
      if (row.named.stream == stream) continue;
      row.visit(LogJobKind::kRetention).forced = row.visit(LogJobKind::kCleaning).forced = row.named.stream != nullptr;
      row.facts.summary.log = log;
      row.named = NamedLog{stream, static_cast<int>(i)};
      row.retention =
          IfValid(model::RetentionRulesOf(stream->properties, default_.value_or(model::DefaultRetention())));
    }
  }
  changes_ += std::erase_if(rows_, [listing](const auto& entry) { return entry.second.listed_in != listing; });
}

void SummaryTable::SetDefaultRetention(const model::DefaultRetention& fallback) {
  const MutexLock lock(mutex_);
  if (default_ == fallback) return;
  for (auto& [log, row] : rows_) {
    const auto rules = IfValid(model::RetentionRulesOf(row.named.stream->properties, fallback));
    if (std::exchange(row.retention, rules) != rules && default_) row.visit(LogJobKind::kRetention).forced = true;
  }
  default_ = fallback;
}

std::vector<LogId> SummaryTable::ChooseReads() {
  const MonotonicTime now = runtime_.Now();
  std::vector<LogRow*> chosen;
  std::vector<LogRow*> hinted;
  std::vector<std::tuple<MonotonicTime, LogId, LogRow*>> others;
  const MutexLock lock(mutex_);
  for (auto& [log, row] : rows_) {
    if (row.stale || row.hint != meta_.ChangeHint(Partition::OfLog(log))) {
      hinted.push_back(&row);
    } else if (now >= next_recheck_) {
      others.emplace_back(row.read_at, log, &row);
    }
  }
  if (now >= next_recheck_) next_recheck_ = now + every_ / 4 * 3;
  const Duration per_log = meta_.capabilities().embedded ? kEmbeddedPausePerChangedLog : kPausePerChangedLog;
  const Duration pause = per_log * std::ssize(hinted);
  for (LogRow* row : hinted) {
    const Duration own_pause = row->compacts || row->retains ? std::min(pause, kMaxPauseOfOwnLog) : pause;
    if (row->stale || now - row->read_at >= own_pause) chosen.push_back(row);
  }
  AddLeast(std::move(others), kRecheckedSummaries, chosen);
  std::vector<LogId> logs;
  for (LogRow* row : chosen) {
    const std::uint64_t hint = meta_.ChangeHint(Partition::OfLog(logs.emplace_back(row->log())));
    // A job may wait for a record that the summary lacks, such as a cursor.
    if (std::exchange(row->hint, hint) != hint) MarkChanged(*row);
    row->stale = false;
    row->read_at = now;
  }
  return logs;
}

Task<Status> SummaryTable::FindOldest(OpContext context, const LogFields* next, LogRow::Facts* facts) {
  if (TakeOldest(next->first(), *facts)) co_return OkStatus();
  auto records = IterateRecords(meta_, context, IndexRangeOf(next->log(), facts->summary.passed), kSummaryPageRecords);
  LS_CO_FOR_EACH(const MetadataRecord& record, std::move(records).WithPageTimeout(runtime_.clock, kSummaryTimeout)) {
    if (TakeOldest(StoredIndex::Decode(record), *facts)) break;
  }
  co_return OkStatus();
}

Task<Status> SummaryTable::ReadBatch(OpContext context, std::vector<LogId> logs, bool waiting) {
  const OpContext brief = context.WithDeadline(runtime_.Now() + kSummaryTimeout);
  LogQuery query(CompactionRecordKey, TrimMarkerKey, LogStartKey, FirstIndexKey, LastIndexKey);
  LS_CO_ASSIGN(std::vector<LogFields> read, co_await ReadLogFields(meta_, brief, logs, query));
  std::map<LogId, LogRow::Facts> found;
  logs.clear();
  for (const LogFields& fields : read) {
    LogRow::Facts& facts = found[fields.log()];
    Update(fields.log(), [&facts](LogRow& row) { facts = row.facts; });
    if (!TakeFields(fields, facts) && waiting) logs.push_back(fields.log());
  }
  query = LogQuery(FirstIndexKey);
  query.first_after = [&found](LogId log) { return found.at(log).summary.passed; };
  LS_CO_ASSIGN(read, co_await ReadLogFields(meta_, brief, logs, query));
  for (const LogFields& next : read) LS_CO_TRY(co_await FindOldest(context, &next, &found.at(next.log())));
  for (auto& entry : found) {
    Update(entry.first, [&](LogRow& row) {
      const bool changed = IdentityOf(row.facts) != IdentityOf(entry.second);
      if (changed) MarkChanged(row);
      changes_ += changed ? 1 : 0;
      row.facts = std::move(entry.second);
    });
  }
  co_return OkStatus();
}

/// The logs that cannot be read become due, so that their visits find and report the cause.
Task<Status> SummaryTable::ReadShard(OpContext context, std::vector<LogId> logs, bool waiting) {
  Status status;
  for (std::size_t from = 0; from < logs.size(); from += kSummariesPerCall) {
    const std::vector<LogId> batch(logs.data() + from, logs.data() + std::min(logs.size(), from + kSummariesPerCall));
    if (status.ok()) status = co_await ReadBatch(context, batch, waiting);
    // A record that the store finds damaged must not hide the other logs.
    const bool singly = status.code() == StatusCode::kCorrupt;
    if (singly) status = OkStatus();
    for (const LogId log : batch) {
      if (singly && status.ok()) status = co_await ReadBatch(context, std::vector<LogId>(1, log), waiting);
      if (!status.ok()) Update(log, [](LogRow& row) { row.stale = row.facts.summary.unreadable = true; });
      if (status.code() == StatusCode::kCorrupt) status = OkStatus();
    }
    co_await Yield(runtime_);
  }
  co_return status;
}

Task<void> SummaryTable::Refresh(OpContext context, std::vector<StreamCache::StreamPtr> streams, TableScope scope) {
  const Result<AsyncMutex::Lock> one_at_a_time = co_await refreshing_.Acquire(context);
  if (!one_at_a_time.ok()) co_return;
  List(streams, scope);
  std::vector<Task<Status>> reads;
  for (auto& shard : GroupByShard(meta_, ChooseReads())) {
    reads.push_back(ReadShard(context, std::move(shard.second), scope.waiting));
  }
  (void)co_await WhenAll(runtime_, std::move(reads));
  bool holds_matter = false;
  ForEach([&](LogRow& row) { holds_matter |= row.facts.summary.TrimsFilesFirst(); });
  if (!holds_matter) co_return;
  const auto holds = co_await ListHolds(meta_, context.WithDeadline(runtime_.Now() + kSummaryTimeout));
  if (holds.ok()) has_hold_ = !holds->empty();
}

std::vector<NamedLog> SummaryTable::Choose(LogJobKind job, std::size_t rechecks, const DueMs& due) {
  const std::int64_t now_ms = ToMillis(runtime_.clock.Wall());
  std::vector<LogRow*> chosen;
  std::vector<std::tuple<std::int64_t, LogId, LogRow*>> others;
  const MutexLock lock(mutex_);
  for (auto& [log, row] : rows_) {
    const std::optional<std::int64_t> due_ms = due(row, row.visit(job), now_ms);
    if (due_ms && *due_ms <= now_ms) chosen.push_back(&row);
    if (due_ms > now_ms) others.emplace_back(row.visit(job).at_ms, log, &row);
  }
  AddLeast(std::move(others), rechecks, chosen);
  std::vector<NamedLog> logs;
  for (LogRow* row : chosen) {
    const std::optional<model::PlanRecord>& last = row->facts.summary.last;
    row->visit(job) = {
        .at_ms = now_ms, .bytes = last ? last->cumulative_after : 0, .due_ms = model::kDueNow, .changed = false};
    logs.push_back(row->named);
  }
  return logs;
}

void SummaryTable::ForEach(const std::function<void(LogRow&)>& use) {
  const MutexLock lock(mutex_);
  for (auto& entry : rows_) use(entry.second);
}

void SummaryTable::Update(LogId log, const std::function<void(LogRow&)>& change) {
  const MutexLock lock(mutex_);
  if (const auto found = rows_.find(log); found != rows_.end()) change(found->second);
}

}  // namespace lakestream
