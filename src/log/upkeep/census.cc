#include "log/upkeep/census.h"

#include <algorithm>
#include <unordered_set>

#include "base/hash64.h"
#include "base/try.h"
#include "log/compactor/compaction_look.h"
#include "log/holds/holds.h"
#include "log/key_ranges.h"
#include "log/writer/wal_name.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

constexpr int kCensusPageRecords = 200;
constexpr std::size_t kCensusLogsPerTurn = 250;
constexpr Duration kCensusCallTimeout = std::chrono::seconds(5);

/// Nothing unless it is a readable RAW record.
std::optional<model::PlanRecord> RawRecordOf(const Result<StoredIndex>& stored) {
  if (!stored.ok() || stored->index.file_type != FileType::kRaw) return std::nullopt;
  Result<model::PlanRecord> record = model::PlanRecordOf(stored->key, stored->index, stored->created_ms);
  return record.ok() ? std::optional(*std::move(record)) : std::nullopt;
}

}  // namespace

/// Passes over what the planner does: another program's files, and quarantined records.
Task<Result<std::optional<model::PlanRecord>>> Census::FindOldest(OpContext context, const LogFields* ends,
                                                                  Entry* entry) {
  std::optional<model::PlanRecord> oldest;
  const auto passes = [&](const Result<StoredIndex>& stored) {
    if (!stored.ok()) return false;
    oldest = RawRecordOf(stored);
    if (oldest && !std::ranges::binary_search(entry->quarantined_ends, oldest->end)) return false;
    oldest.reset();
    entry->passed = stored->key.end;
    return true;
  };
  if (!passes(ends->first()) || ends->version(FirstIndexKey) == ends->version(LastIndexKey)) co_return oldest;
  auto records = IterateRecords(meta_, context, IndexRangeOf(ends->log(), entry->passed), kCensusPageRecords);
  LS_CO_FOR_EACH(const MetadataRecord& record, std::move(records).WithPageTimeout(runtime_.clock, kCensusCallTimeout)) {
    if (!passes(StoredIndex::Decode(record))) break;
  }
  co_return oldest;
}

void Census::Note(const LogFields& ends, const std::optional<model::PlanRecord>& oldest, Entry& entry) {
  Hash64 hash;
  hash.Add(entry.marker.value());
  hash.Add(oldest ? oldest->end.value() : 0);
  hash.Add(ends.version(LastIndexKey).value_or(-1));
  const std::uint64_t digest = hash.End();
  due_.Note(ends.log(), digest, std::nullopt);
  if (std::exchange(entry.digest, digest) == digest) return;
  ++changes_;
  entry.waiting.reset();
  entry.trims_files_first = oldest && oldest->end <= entry.marker && entry.passed > Offset(0);
  if (!oldest) return;
  const std::optional<model::PlanRecord> newest = RawRecordOf(ends.last());
  entry.waiting =
      model::WaitingLog::Between(ends.log(), *oldest, newest && newest->end > oldest->end ? *newest : *oldest);
  entry.writer = TagOfWalName(oldest->object);
}

Task<void> Census::LookUp(OpContext context, std::vector<LogId> logs) {
  LogQuery query(CompactionRecordKey, TrimMarkerKey);
  auto read = co_await ReadLogFieldsByShard(runtime_, meta_, context, logs, query, kCensusCallTimeout);
  logs.clear();
  for (const Result<LogFields>& state : read) {
    if (!state.ok()) continue;
    Entry& entry = entries_.at(logs.emplace_back(state->log()));
    // The log's own passes report a record that cannot be decoded.
    if (const Result<Offset> marker = state->trim_marker(); marker.ok()) entry.marker = *marker;
    const Result<CompactionRecord> record = state->compaction();
    if (!record.ok()) continue;
    const auto version = state->version(CompactionRecordKey);
    if (std::exchange(entry.record_version, version) != version) entry.passed = FirstUncompacted(*record);
    entry.quarantined_ends.clear();
    for (const QuarantinedRange& one : record->quarantined) entry.quarantined_ends.push_back(one.range.end);
  }
  query = LogQuery(FirstIndexKey, LastIndexKey);
  query.first_after = [this](LogId log) { return entries_.at(log).passed; };
  read = co_await ReadLogFieldsByShard(runtime_, meta_, context, logs, query, kCensusCallTimeout);
  for (std::size_t i = 0; i < read.size(); ++i) {
    if (i % kCensusLogsPerTurn == kCensusLogsPerTurn - 1) co_await Yield(runtime_);
    if (!read[i].ok()) continue;
    Entry& entry = entries_.at(logs[i]);
    const Result<std::optional<model::PlanRecord>> oldest = co_await FindOldest(context, &*read[i], &entry);
    if (oldest.ok()) Note(*read[i], *oldest, entry);
    // The others stay due, and the next lookup skips the shard if it is still silent.
    if (oldest.status().code() == StatusCode::kDeadlineExceeded) break;
  }
}

Task<std::size_t> Census::Refresh(OpContext context, std::vector<StreamCache::StreamPtr> streams) {
  std::unordered_set<LogId> listed;
  for (const StreamCache::StreamPtr& stream : streams) listed.insert(stream->logs.begin(), stream->logs.end());
  changes_ += std::erase_if(entries_, [&listed](const auto& entry) { return !listed.contains(entry.first); });

  const DueLogs::Chosen chosen = due_.Choose(streams, LogShare(0, std::vector<std::uint64_t>()));
  std::vector<LogId> logs;
  for (const NamedLog& log : chosen.logs) entries_[logs.emplace_back(log.log())].named = log;
  co_await LookUp(context, std::move(logs));
  if (std::ranges::any_of(entries_, [](const auto& entry) { return entry.second.trims_files_first; })) {
    const auto holds = co_await ListHolds(meta_, context.WithDeadline(runtime_.Now() + kCensusCallTimeout));
    if (holds.ok()) has_hold_ = !holds->empty();
  }
  co_return chosen.logs.size();
}

std::vector<model::WaitingLog> Census::Waiting(const std::function<bool(std::uint16_t)>& takes) const {
  std::vector<model::WaitingLog> logs;
  for (const auto& [log, entry] : entries_) {
    if (entry.waiting && takes(entry.writer)) logs.push_back(*entry.waiting);
  }
  std::ranges::sort(logs, {}, &model::WaitingLog::log);
  return logs;
}

void Census::Postpone(LogId log, std::int64_t until_ms) {
  const auto found = entries_.find(log);
  if (found == entries_.end()) return;
  if (std::optional<model::WaitingLog>& waiting = found->second.waiting) waiting->not_before_ms = until_ms;
}

}  // namespace lakestream
