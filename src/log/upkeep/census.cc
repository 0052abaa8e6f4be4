#include "log/upkeep/census.h"

#include <algorithm>
#include <map>
#include <unordered_set>

#include "base/hash64.h"
#include "base/try.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "log/compactor/compaction_look.h"
#include "log/writer/wal_name.h"

namespace lakestream {
namespace {

constexpr std::size_t kCensusLogsPerCall = 200;
constexpr Duration kCensusCallTimeout = std::chrono::seconds(5);

/// Nothing unless it is a readable RAW record of the log.
std::optional<model::PlanRecord> RawRecordOf(LogId log, const ReadAnswer& stored) {
  if (!stored || !IsIndexKeyOf(stored->key, log)) return std::nullopt;
  const Result<IndexKey> key = IndexKey::Decode(stored->key);
  const Result<EntryIndexValue> index = DecodeEntryIndex(stored->value.span(), stored->key);
  if (!key.ok() || !index.ok() || index->file_type != FileType::kRaw) return std::nullopt;
  Result<model::PlanRecord> record = model::PlanRecordOf(*key, *index, stored->created_ms);
  return record.ok() ? std::optional(*std::move(record)) : std::nullopt;
}

}  // namespace

void Census::Note(const NamedLog& log, Offset trim_marker, const ReadAnswer& first, const ReadAnswer& last) {
  Hash64 hash;
  hash.Add(static_cast<std::uint64_t>(trim_marker.value()));
  for (const ReadAnswer* record : {&first, &last}) {
    const bool own = *record && IsIndexKeyOf((*record)->key, log.log());
    hash.Add(own ? static_cast<std::uint64_t>((*record)->version) + 1 : 0);
  }
  const std::uint64_t digest = hash.End();
  due_.Note(log.log(), digest, std::nullopt);
  Entry& entry = entries_[log.log()];
  entry.named = log;
  if (std::exchange(entry.digest, digest) == digest) return;
  ++changes_;
  entry.waiting.reset();
  const std::optional<model::PlanRecord> oldest = RawRecordOf(log.log(), first);
  const std::optional<model::PlanRecord> newest = RawRecordOf(log.log(), last);
  if (!first || !IsIndexKeyOf(first->key, log.log()) || (!oldest && !newest)) return;
  const model::PlanRecord& from = oldest ? *oldest : *newest;
  entry.waiting = model::WaitingLog::Between(log.log(), from, newest && newest->end > from.end ? *newest : from);
  entry.writer = TagOfWalName(from.object);
}

Task<Status> Census::LookUp(OpContext context, std::vector<NamedLog> logs) {
  context = context.WithDeadline(runtime_.Now() + kCensusCallTimeout);
  std::vector<ReadRequest> requests;
  for (const NamedLog& log : logs) {
    requests.push_back({Partition::OfLog(log.log()), CompactionRecordKey(log.log())});
    requests.push_back({Partition::OfLog(log.log()), TrimMarkerKey(log.log())});
  }
  LS_CO_ASSIGN(const std::vector<ReadAnswer> states, co_await meta_.Read(context, std::move(requests)));
  requests.clear();
  std::vector<Offset> markers(logs.size());
  for (std::size_t i = 0; i < logs.size(); ++i) {
    const LogId log = logs[i].log();
    // The log's own passes report a record that cannot be decoded.
    Offset from;
    if (const ReadAnswer& stored = states[2 * i]) {
      const Result<CompactionRecord> record = DecodeCompactionRecord(stored->value.text(), log);
      if (record.ok()) from = FirstUncompacted(*record);
    }
    if (const ReadAnswer& stored = states[2 * i + 1]) {
      const Result<Offset> marker = DecodeTrimMarker(stored->value.text(), stored->key);
      if (marker.ok()) markers[i] = *marker;
    }
    from = std::max(from, markers[i]);
    requests.push_back({Partition::OfLog(log), IndexKeyFloorOf(log, from + 1), KeyComparison::kCeiling});
    requests.push_back({Partition::OfLog(log), LastIndexKey(log), KeyComparison::kFloor});
  }
  LS_CO_ASSIGN(const std::vector<ReadAnswer> ends, co_await meta_.Read(context, std::move(requests)));
  for (std::size_t i = 0; i < logs.size(); ++i) Note(logs[i], markers[i], ends[2 * i], ends[2 * i + 1]);
  co_return OkStatus();
}

Task<std::size_t> Census::Refresh(OpContext context, std::vector<StreamCache::StreamPtr> streams) {
  std::unordered_set<LogId> listed;
  for (const StreamCache::StreamPtr& stream : streams) listed.insert(stream->logs.begin(), stream->logs.end());
  changes_ += std::erase_if(entries_, [&listed](const auto& entry) { return !listed.contains(entry.first); });

  const DueLogs::Chosen chosen = due_.Choose(streams, LogShare(0, std::vector<std::uint64_t>()));
  std::map<ShardId, std::vector<NamedLog>> by_shard;
  for (const NamedLog& log : chosen.logs) by_shard[meta_.ShardIdOf(Partition::OfLog(log.log()))].push_back(log);
  for (auto& entry : by_shard) {
    std::vector<NamedLog>& left = entry.second;
    for (Status status; status.ok() && !left.empty();) {
      const std::size_t rest = left.size() - std::min(left.size(), kCensusLogsPerCall);
      std::vector<NamedLog> some(left.begin() + static_cast<std::ptrdiff_t>(rest), left.end());
      left.resize(rest);
      status = co_await LookUp(context, std::move(some));
    }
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
