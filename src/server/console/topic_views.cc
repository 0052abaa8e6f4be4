// The list of topics, and the partitions of one.

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "api/engine_access.h"
#include "base/try.h"
#include "format/log_records.h"
#include "format/mirror_marks.h"
#include "iceberg/admin/table_record.h"
#include "log/catalog/mirror_activity.h"
#include "log/deployment/deployment.h"
#include "log/fields/log_fields.h"
#include "log/inspect/log_summary.h"
#include "log/reader/segment_reader.h"
#include "log/trim/table_offset.h"
#include "model/table_config.h"
#include "runtime/when_all.h"
#include "server/cluster/membership.h"
#include "server/console/console_call.h"

namespace lakestream::server::console {
namespace {

bool MayDescribeConfigs(const ConsoleCall& call, const Topic& topic) {
  return call.context.Allowed(AclOperation::kDescribeConfigs, ResourceType::kTopic, topic.name);
}

/// Empty if the topic has no table, or if the user may not know.
std::string TableFormat(const ConsoleCall& call, const Topic& topic) {
  if (!MayDescribeConfigs(call, topic)) return std::string();
  const std::optional<model::TableConfig> config = model::ParseTableConfig(topic.stream.properties);
  return config ? config->format : std::string();
}

bool HasUpsertTable(const ConsoleCall& call, const Topic& topic) {
  return !TableFormat(call, topic).empty() && model::ParseTableConfig(topic.stream.properties)->upsert;
}

/// For each log, the first offset that its table may lack.
Task<Result<std::vector<Offset>>> ReadTableOffsets(const ConsoleCall& call, const std::vector<TopicLog>& logs) {
  std::vector<LogId> ids(logs.size());
  std::ranges::transform(logs, ids.begin(), &TopicLog::log);
  LS_CO_ASSIGN(const auto read,
               co_await ReadLogFields(call.state.gateway.metadata, call.op, ids, LogQuery(TableOffsetKey)));
  std::vector<Offset> offsets;
  for (const LogFields& fields : read) {
    const ReadAnswer& stored = fields.stored(TableOffsetKey);
    LS_CO_ASSIGN(const Offset offset, stored ? DecodeTrimMarker(stored->value.text(), stored->key) : Offset(0));
    offsets.push_back(offset);
  }
  co_return offsets;
}

std::int64_t RecordsFrom(Offset next, const PartitionRange& range) {
  return range.end - std::clamp(next, range.start, range.end);
}

/// For each log, what compaction by key has kept of the records that it no longer has. 0 if that cannot be read.
Task<std::vector<std::int64_t>> ReadSegmentBytes(const ConsoleCall& call, const std::vector<TopicLog>& logs,
                                                 const std::vector<Result<PartitionRange>>& ranges) {
  constexpr std::size_t kRecordsAtOnce = 64;
  SegmentReader& reader = DeploymentOf(call.state.gateway.catalog).reader().segments();
  std::vector<std::int64_t> bytes(logs.size());
  for (std::size_t next = 0; next < logs.size();) {
    std::vector<std::size_t> chosen;
    std::vector<Task<Result<std::int64_t>>> reads;
    for (; next < logs.size() && reads.size() < kRecordsAtOnce; ++next) {
      const Result<PartitionRange>& range = ranges[next];
      if (!range.ok() || range->covered <= Offset(0)) continue;
      chosen.push_back(next);
      reads.push_back(reader.PayloadBytes(call.op, logs[next].log, range->start, range->covered));
    }
    if (reads.empty()) break;
    const std::vector<Result<std::int64_t>> sizes = co_await WhenAll(call.runtime(), std::move(reads));
    for (std::size_t i = 0; i < chosen.size(); ++i) bytes[chosen[i]] = sizes[i].ok() ? *sizes[i] : 0;
    co_await Yield(call.runtime());
  }
  co_return bytes;
}

struct TopicRow {
  TopicPtr topic;
  std::int64_t records = 0;
  std::int64_t bytes = 0;
  std::int64_t table_lag = 0;
  std::int64_t unreadable = 0;  ///< partitions
};

Task<Status> MeasureTopics(const ConsoleCall& call, std::span<TopicRow> rows, bool tables) {
  std::vector<TopicLog> logs;
  for (const TopicRow& row : rows) {
    for (const LogId log : row.topic->stream.logs) logs.push_back({row.topic, log});
  }
  std::vector<Offset> table_offsets;
  if (tables) {
    LS_CO_ASSIGN(table_offsets, co_await ReadTableOffsets(call, logs));
  }
  const std::vector<Result<PartitionRange>> ranges = co_await call.ReadRanges(logs);
  const std::vector<std::int64_t> segment_bytes = co_await ReadSegmentBytes(call, logs, ranges);
  std::size_t next = 0;
  for (TopicRow& row : rows) {
    for (const std::size_t end = next + row.topic->stream.logs.size(); next < end; ++next) {
      const Result<PartitionRange>& range = ranges[next];
      row.unreadable += range.ok() ? 0 : 1;
      if (!range.ok()) continue;
      row.records += range->end - range->start;
      row.bytes += range->stored_size + segment_bytes[next];
      if (tables) row.table_lag += RecordsFrom(table_offsets[next], *range);
    }
  }
  co_return OkStatus();
}

/// The tables whose topic was deleted or no longer asks for one. They keep their rows.
JsonValue LeftTables(const ConsoleCall& call, const std::vector<iceberg::TableRecord>& records) {
  constexpr std::size_t kMaxNames = 100;
  std::set<std::string> maintained;
  for (const TopicPtr& topic : call.state.topics.List()) {
    if (model::ParseTableConfig(topic->stream.properties)) maintained.insert(topic->id_text);
  }
  JsonValue names = JsonValue::Array();
  std::size_t total = 0;
  for (const iceberg::TableRecord& record : records) {
    if (maintained.contains(record.topic_id)) continue;
    if (!call.context.Allowed(AclOperation::kDescribe, ResourceType::kTopic, record.topic)) continue;
    if (++total <= kMaxNames) names.Append(JsonValue::String(record.name));
  }
  JsonValue json = JsonValue::Object();
  json.Add("total", Count(total)).Add("names", std::move(names));
  return json;
}

/// Requires: the rows are ordered by name.
void SortTopics(std::vector<TopicRow>& rows, const std::string& column, bool descending) {
  std::vector<std::pair<std::int64_t, std::size_t>> order;
  for (const TopicRow& row : rows) {
    const std::int64_t key = column == "partitions" ? row.topic->partitions()
                             : column == "records"  ? row.records
                             : column == "bytes"    ? row.bytes
                                                    : std::ssize(order);
    order.emplace_back(descending ? -key : key, order.size());
  }
  std::sort(order.begin(), order.end());
  std::vector<TopicRow> sorted;
  for (const auto& [key, index] : order) sorted.push_back(std::move(rows[index]));
  rows = std::move(sorted);
}

/// Reads all of the logs' index records.
Task<Status> AddStorage(const ConsoleCall& call, const std::vector<TopicLog>& logs, std::vector<JsonValue>& rows) {
  constexpr std::size_t kLogsAtOnce = 8;
  for (std::size_t next = 0; next < logs.size();) {
    std::vector<Task<Result<LogSummary>>> scans;
    for (std::size_t i = next; i < logs.size() && scans.size() < kLogsAtOnce; ++i) {
      scans.push_back(SummarizeLog(call.state.gateway.metadata, call.op, logs[i].log));
    }
    const std::vector<Result<LogSummary>> summaries = co_await WhenAll(call.runtime(), std::move(scans));
    for (const Result<LogSummary>& summary : summaries) {
      LS_CO_TRY(summary.status());
      rows[next++]
          .Add("wal_bytes", JsonValue::Int(summary->raw_bytes))
          .Add("parquet_bytes", JsonValue::Int(summary->payload_bytes - summary->raw_bytes));
    }
    co_await Yield(call.runtime());
  }
  co_return OkStatus();
}

}  // namespace

Task<Result<JsonValue>> ViewTopics(const ConsoleCall& call) {
  LS_CO_TRY(co_await call.state.topics.Refresh(call.op));
  const bool tables = call.arguments.Flag("tables");
  std::vector<TopicRow> rows;
  std::int64_t partitions = 0;
  for (TopicPtr& topic : call.state.topics.List()) {
    if (!call.MatchesSearch(topic->name) || (tables && TableFormat(call, *topic).empty())) continue;
    if (!call.MayDescribe(*topic)) continue;
    partitions += topic->partitions();
    rows.push_back({std::move(topic)});
  }
  JsonValue json = JsonValue::Object();
  json.Add("total", Count(rows.size())).Add("partitions", JsonValue::Int(partitions));

  // Only an order by size needs the size of every topic.
  const std::string column = call.arguments.Text("sort");
  const bool by_size = column == "records" || column == "bytes";
  if (by_size) {
    LS_CO_TRY(co_await MeasureTopics(call, rows, tables));
    std::int64_t bytes = 0;
    bool complete = true;
    for (const TopicRow& row : rows) {
      bytes += row.bytes;
      complete = complete && row.unreadable == 0;
    }
    if (complete) json.Add("bytes", JsonValue::Int(bytes));
  }
  SortTopics(rows, column, call.arguments.Flag("descending"));
  const Page page = call.PageOf(rows.size(), 200);
  const std::span<TopicRow> shown = std::span(rows).subspan(page.begin, page.end - page.begin);
  if (!by_size) LS_CO_TRY(co_await MeasureTopics(call, shown, tables));
  std::map<std::string, iceberg::TableRecord> by_topic_id;
  if (tables) {
    LS_CO_ASSIGN(const auto records,
                 co_await iceberg::ListTableRecords(call.state.gateway.metadata, call.op, std::string(),
                                                    /*skip_unreadable=*/true));
    for (const iceberg::TableRecord& record : records) by_topic_id[record.topic_id] = record;
    json.Add("left_tables", LeftTables(call, records));
  }

  JsonValue list = JsonValue::Array();
  for (const TopicRow& row : shown) {
    list.Append(JsonValue::Object()
                    .Add("name", JsonValue::String(row.topic->name))
                    .Add("partitions", JsonValue::Int(row.topic->partitions()))
                    .Add("records", JsonValue::Int(row.records))
                    .Add("bytes", JsonValue::Int(row.bytes))
                    .Add("unreadable", JsonValue::Int(row.unreadable))
                    .Add("compact", JsonValue::Bool(row.topic->config.compact && MayDescribeConfigs(call, *row.topic)))
                    .Add("mirror", JsonValue::Bool(IsMirror(row.topic->stream.properties)))
                    .Add("fillers", JsonValue::Bool(MayHaveFillers(row.topic->stream.properties)))
                    .Add("table", JsonValue::String(TableFormat(call, *row.topic)))
                    .Add("table_lag", JsonValue::Int(row.table_lag))
                    .Add("table_upsert", JsonValue::Bool(HasUpsertTable(call, *row.topic)))
                    .Add("table_stopped", JsonValue::String(by_topic_id[row.topic->id_text].stopped))
                    .Add("table_parse_errors", JsonValue::Int(by_topic_id[row.topic->id_text].parse_errors)));
  }
  json.Add("topics", std::move(list));
  co_return json;
}

Task<Result<JsonValue>> ViewPartitions(const ConsoleCall& call) {
  LS_CO_ASSIGN(const TopicPtr topic, co_await call.FindTopic(AclOperation::kDescribe));
  const bool storage = call.arguments.Flag("storage");
  const std::string table = TableFormat(call, *topic);
  const Page page = call.PageOf(topic->stream.logs.size(), storage ? 200 : 2000);
  std::vector<TopicLog> logs;
  for (std::size_t i = page.begin; i < page.end; ++i) logs.push_back({topic, topic->stream.logs[i]});
  std::vector<Offset> table_offsets;
  if (storage && !table.empty()) {
    LS_CO_ASSIGN(table_offsets, co_await ReadTableOffsets(call, logs));
  }
  const std::vector<Result<PartitionRange>> ranges = co_await call.ReadRanges(logs);
  const std::vector<std::int64_t> segment_bytes = co_await ReadSegmentBytes(call, logs, ranges);
  const std::shared_ptr<const Leaders> leaders = topic->placement->In(call.state.gateway.membership.view());
  JsonValue list = JsonValue::Array();
  for (std::size_t i = 0; i < logs.size(); ++i) {
    JsonValue& row = list.items.emplace_back(JsonValue::Object());
    const PartitionRange range = ranges[i].ok() ? *ranges[i] : PartitionRange();
    const Node* const leader = leaders->Of(logs[i].log);
    row.Add("partition", Count(page.begin + i))
        .Add("leader", JsonValue::Int(leader != nullptr ? leader->id : -1))
        .Add("start", JsonValue::Int(range.start.value()))
        .Add("stable", JsonValue::Int(range.stable.value()))
        .Add("end", JsonValue::Int(range.end.value()))
        .Add("bytes", JsonValue::Int(range.stored_size + segment_bytes[i]))
        .Add("segment_bytes", JsonValue::Int(segment_bytes[i]));
    if (!ranges[i].ok()) row.Add("error", JsonValue::String(call.Explain(ranges[i].status())));
    if (!table_offsets.empty()) row.Add("table_lag", JsonValue::Int(RecordsFrom(table_offsets[i], range)));
  }
  if (storage) LS_CO_TRY(co_await AddStorage(call, logs, list.items));
  JsonValue json = JsonValue::Object();
  json.Add("total", JsonValue::Int(topic->partitions()))
      .Add("table", JsonValue::String(table))
      .Add("table_upsert", JsonValue::Bool(HasUpsertTable(call, *topic)))
      .Add("fillers", JsonValue::Bool(MayHaveFillers(topic->stream.properties)))
      .Add("partitions", std::move(list));
  if (call.arguments.Flag("mirror") && IsMirror(topic->stream.properties)) {
    LS_CO_ASSIGN(const MirrorActivity activity, co_await ReadMirrorActivity(call.state.gateway.metadata, call.op));
    json.Add("mirror", JsonValue::String(activity.IsBeingCopied(topic->stream) ? "running" : "stalled"));
  }
  co_return json;
}

}  // namespace lakestream::server::console
