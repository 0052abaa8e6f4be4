#include "log/upkeep/census.h"

#include <algorithm>
#include <unordered_set>

#include "base/hash64.h"
#include "base/try.h"
#include "log/compactor/compaction_look.h"
#include "log/writer/wal_name.h"

namespace lakestream {
namespace {

constexpr Duration kCensusCallTimeout = std::chrono::seconds(5);

/// Nothing unless it is a readable RAW record.
std::optional<model::PlanRecord> RawRecordOf(const Result<StoredIndex>& stored) {
  if (!stored.ok() || stored->index.file_type != FileType::kRaw) return std::nullopt;
  Result<model::PlanRecord> record = model::PlanRecordOf(stored->key, stored->index, stored->created_ms);
  return record.ok() ? std::optional(*std::move(record)) : std::nullopt;
}

}  // namespace

void Census::Note(const NamedLog& log, Offset trim_marker, const LogFields& ends) {
  Hash64 hash;
  hash.Add(static_cast<std::uint64_t>(trim_marker.value()));
  for (const LogField field : {FirstIndexKey, LastIndexKey}) hash.Add(ends.version(field).value_or(-1));
  const std::uint64_t digest = hash.End();
  due_.Note(log.log(), digest, std::nullopt);
  Entry& entry = entries_[log.log()];
  entry.named = log;
  if (std::exchange(entry.digest, digest) == digest) return;
  ++changes_;
  entry.waiting.reset();
  const std::optional<model::PlanRecord> oldest = RawRecordOf(ends.first());
  const std::optional<model::PlanRecord> newest = RawRecordOf(ends.last());
  if (!ends.stored(FirstIndexKey) || (!oldest && !newest)) return;
  const model::PlanRecord& from = oldest ? *oldest : *newest;
  entry.waiting = model::WaitingLog::Between(log.log(), from, newest && newest->end > from.end ? *newest : from);
  entry.writer = TagOfWalName(from.object);
}

Task<void> Census::LookUp(OpContext context, const std::vector<NamedLog>* logs) {
  struct State {
    const NamedLog* log = nullptr;
    Offset uncompacted;
    Offset marker;
  };
  std::vector<LogId> ids;
  for (const NamedLog& log : *logs) ids.push_back(log.log());
  LogQuery query(CompactionRecordKey, TrimMarkerKey);
  auto read = co_await ReadLogFieldsByShard(runtime_, meta_, context, ids, query, kCensusCallTimeout);
  std::unordered_map<LogId, State> states;
  for (std::size_t i = 0; i < read.size(); ++i) {
    if (!read[i].ok()) continue;
    // The log's own passes report a record that cannot be decoded.
    const Result<CompactionRecord> record = read[i]->compaction();
    const Result<Offset> marker = read[i]->trim_marker();
    states[ids[i]] = {&(*logs)[i], record.ok() ? FirstUncompacted(*record) : Offset(0),
                      marker.ok() ? *marker : Offset(0)};
  }
  std::erase_if(ids, [&states](LogId log) { return !states.contains(log); });
  query = LogQuery(FirstIndexKey, LastIndexKey);
  query.first_after = [&states](LogId log) { return std::max(states.at(log).uncompacted, states.at(log).marker); };
  read = co_await ReadLogFieldsByShard(runtime_, meta_, context, ids, query, kCensusCallTimeout);
  for (const Result<LogFields>& ends : read) {
    if (ends.ok()) Note(*states.at(ends->log()).log, states.at(ends->log()).marker, *ends);
  }
}

Task<std::size_t> Census::Refresh(OpContext context, std::vector<StreamCache::StreamPtr> streams) {
  std::unordered_set<LogId> listed;
  for (const StreamCache::StreamPtr& stream : streams) listed.insert(stream->logs.begin(), stream->logs.end());
  changes_ += std::erase_if(entries_, [&listed](const auto& entry) { return !listed.contains(entry.first); });

  const DueLogs::Chosen chosen = due_.Choose(streams, LogShare(0, std::vector<std::uint64_t>()));
  co_await LookUp(std::move(context), &chosen.logs);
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
