#include "log/fields/log_fields.h"

#include <algorithm>
#include <numeric>
#include <span>

#include "base/invariant.h"
#include "base/try.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

ReadRequest RequestOfField(LogId log, LogField field, const LogQuery& query) {
  if (field == LastIndexKey) return {Partition::OfLog(log), field(log), KeyComparison::kFloor};
  if (field != FirstIndexKey) return {Partition::OfLog(log), field(log), KeyComparison::kEqual};
  if (!query.first_after) return {Partition::OfLog(log), field(log), KeyComparison::kCeiling};
  // A damaged record may give the greatest offset.
  const Offset after = std::min(query.first_after(log), Offset(kMaxIndexKeyNumber - 1));
  return {Partition::OfLog(log), IndexKeyFloorOf(log, after + 1), KeyComparison::kCeiling};
}

/// Appends the fields of the next logs that `read` lacks, with one call.
Task<Status> ReadNextLogs(MetadataStore& meta, OpContext context, std::span<const LogId> logs, const LogQuery& query,
                          std::vector<LogFields>& read) {
  LS_INVARIANT(query.logs_per_call > 0, "a call reads at least one log");
  logs = logs.subspan(read.size(), std::min(logs.size() - read.size(), query.logs_per_call));
  std::vector<ReadRequest> requests;
  for (const LogId log : logs) {
    for (const LogField field : query.fields) requests.push_back(RequestOfField(log, field, query));
  }
  LS_CO_ASSIGN(std::vector<ReadAnswer> answers, co_await meta.Read(std::move(context), std::move(requests)));
  auto next = answers.begin();
  for (const LogId log : logs) {
    std::vector<std::pair<LogField, ReadAnswer>> stored;
    stored.reserve(query.fields.size());
    for (const LogField field : query.fields) {
      ReadAnswer& answer = *next++;
      if (answer && (field == FirstIndexKey || field == LastIndexKey) && !IsIndexKeyOf(answer->key, log))
        answer.reset();
      stored.emplace_back(field, std::move(answer));
    }
    read.emplace_back(log, std::move(stored));
  }
  co_return OkStatus();
}

Result<StoredIndex> DecodeIndexField(const ReadAnswer& record) {
  return record ? StoredIndex::Decode(*record) : NotFound("the log has no such index record");
}

}  // namespace

Result<StoredIndex> StoredIndex::Decode(const MetadataRecord& record) {
  LS_ASSIGN(const IndexKey key, IndexKey::Decode(record.key));
  LS_ASSIGN(EntryIndexValue index, DecodeEntryIndex(record.value.span(), record.key));
  return StoredIndex{key, std::move(index), record.created_ms};
}

const ReadAnswer& LogFields::stored(LogField field) const {
  const auto found = std::ranges::find(stored_, field, &std::pair<LogField, ReadAnswer>::first);
  LS_INVARIANT(found != stored_.end(), "the query included the field");
  return found->second;
}

std::optional<std::int64_t> LogFields::version(LogField field) const {
  const ReadAnswer& record = stored(field);
  return record ? std::optional(record->version) : std::nullopt;
}

Result<StoredIndex> LogFields::first() const { return DecodeIndexField(stored(FirstIndexKey)); }
Result<StoredIndex> LogFields::last() const { return DecodeIndexField(stored(LastIndexKey)); }
bool LogFields::fenced() const { return stored(WriteFenceKey).has_value(); }

Result<IndexKey> LogFields::last_key() const {
  const ReadAnswer& record = stored(LastIndexKey);
  return record ? IndexKey::Decode(record->key) : IndexKey{log_, Offset(0)};
}

Result<Offset> LogFields::end() const {
  LS_ASSIGN(const IndexKey key, last_key());
  return key.end;
}

Result<Offset> LogFields::trim_marker() const {
  const ReadAnswer& record = stored(TrimMarkerKey);
  return record ? DecodeTrimMarker(record->value.text(), record->key) : Offset(0);
}

Result<LogStart> LogFields::start() const {
  const ReadAnswer& record = stored(LogStartKey);
  return record ? DecodeLogStart(record->value.text(), record->key) : LogStart();
}

Result<CompactionRecord> LogFields::compaction() const {
  const ReadAnswer& record = stored(CompactionRecordKey);
  return record ? DecodeCompactionRecord(record->value.text(), log_) : CompactionRecord();
}

Result<Ledger> LogFields::ledger() const {
  const ReadAnswer& record = stored(LedgerKey);
  return record ? DecodeLedger(record->value.span(), record->key) : Ledger();
}

Result<RestorePoints> LogFields::restore_points() const {
  const ReadAnswer& record = stored(RestorePointsKey);
  return record ? DecodeRestorePoints(record->value.text(), record->key) : RestorePoints();
}

Task<Result<LogFields>> ReadLogFields(MetadataStore& meta, OpContext context, LogId log, LogQuery query) {
  std::vector<LogFields> read;
  LS_CO_TRY(co_await ReadNextLogs(meta, std::move(context), std::span(&log, 1), query, read));
  co_return std::move(read.front());
}

Task<Result<std::vector<LogFields>>> ReadLogFields(MetadataStore& meta, OpContext context, std::vector<LogId> logs,
                                                   LogQuery query) {
  std::vector<LogFields> read;
  while (read.size() < logs.size()) LS_CO_TRY(co_await ReadNextLogs(meta, context, logs, query, read));
  co_return read;
}

Task<std::vector<Result<LogFields>>> ReadLogFieldsByShard(Runtime& runtime, MetadataStore& meta, OpContext context,
                                                          std::vector<LogId> logs, LogQuery query,
                                                          Duration call_timeout) {
  std::vector<Result<LogFields>> results(logs.size(), Internal("the log was not read"));
  const auto read_shard = [&](std::vector<std::size_t> places) -> Task<Status> {
    std::vector<LogId> own;
    for (const std::size_t place : places) own.push_back(logs[place]);
    std::vector<LogFields> read;
    Status status;
    while (status.ok() && read.size() < own.size()) {
      const OpContext call = context.WithDeadline(runtime.Now() + call_timeout);
      status = co_await ReadNextLogs(meta, call, own, query, read);
    }
    for (std::size_t i = 0; i < read.size(); ++i) results[places[i]] = std::move(read[i]);
    for (std::size_t i = read.size(); i < own.size(); ++i) results[places[i]] = status;
    co_return status;
  };
  std::vector<std::size_t> all(logs.size());
  std::iota(all.begin(), all.end(), 0);
  auto shards = GroupByShard(meta, std::move(all), [&logs](std::size_t place) { return logs[place]; });
  std::vector<Task<Status>> reads;
  for (auto& shard : shards) reads.push_back(read_shard(std::move(shard.second)));
  (void)co_await WhenAll(runtime, std::move(reads));
  co_return results;
}

}  // namespace lakestream
