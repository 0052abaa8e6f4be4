#include "iceberg/admin/table_record.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <set>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "meta/iterators.h"
#include "meta/record_update.h"

namespace lakestream::iceberg {
namespace {

constexpr std::string_view kTableKeyPrefix = "/lakestream/gateway/tables/";
constexpr std::array<std::string_view, 3> kTableStateNames = {"new", "active", "dropping"};
constexpr std::size_t kMaxTopicNameBytes = 249;

std::string TableKey(std::string_view topic, std::string_view id) {
  return std::string(kTableKeyPrefix).append(topic).append("~").append(id);
}

bool IsTopicName(std::string_view name) {
  const auto legal = [](unsigned char c) { return std::isalnum(c) != 0 || c == '.' || c == '_' || c == '-'; };
  return !name.empty() && name.size() <= kMaxTopicNameBytes && std::ranges::all_of(name, legal);
}

Status NoSuchTable(std::string_view name) { return NotFound("the table does not exist").With("table", name); }

Result<TableRecord> DecodeStored(const MetadataRecord& stored) {
  LS_ASSIGN(TableRecord record, DecodeTableRecord(stored.value.text(), stored.key));
  record.version = stored.version;
  return record;
}

}  // namespace

std::string_view TableStateName(TableRecord::State state) { return kTableStateNames[static_cast<std::size_t>(state)]; }

std::string EncodeTableRecord(const TableRecord& record) {
  JsonValue json = JsonValue::Object();
  json.Add("version", JsonValue::Int(1))
      .Add("topic", JsonValue::String(record.topic))
      .Add("topic_id", JsonValue::String(record.topic_id))
      .Add("stream", JsonValue::String(record.stream))
      .Add("first_log", JsonValue::Int(record.first_log.value()))
      .Add("state", JsonValue::String(TableStateName(record.state)))
      .Add("folder", JsonValue::String(record.folder));
  if (!record.root.empty()) json.Add("root", JsonValue::String(record.root));
  if (!record.owner.empty()) json.Add("owner", JsonValue::String(record.owner));
  if (!record.next_owner.empty()) json.Add("next_owner", JsonValue::String(record.next_owner));
  if (record.topic_end > 0) json.Add("topic_end", JsonValue::Int(record.topic_end));
  if (record.parse_errors > 0) json.Add("parse_errors", JsonValue::Int(record.parse_errors));
  if (record.paused_until_ms > 0) json.Add("paused_until_ms", JsonValue::Int(record.paused_until_ms));
  if (record.released) json.Add("released", JsonValue::Int(1));
  if (!record.stopped.empty()) json.Add("stopped", JsonValue::String(record.stopped));
  if (record.resume) json.Add("resume", JsonValue::Bool(true));
  if (record.catalog.uri.empty()) return DumpJson(json);
  return DumpJson(json.Add("catalog_uri", JsonValue::String(record.catalog.uri))
                      .Add("warehouse", JsonValue::String(record.catalog.warehouse))
                      .Add("namespace", JsonValue::String(record.catalog.ns)));
}

Result<TableRecord> DecodeTableRecord(std::string_view text, std::string_view key) {
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(text, key));
  LS_ASSIGN(const std::int64_t version, fields.TakeInt("version", 1));
  if (version > 1) return Unimplemented("the table was created by a later release").With("key", key);
  TableRecord record;
  LS_ASSIGN(record.topic, fields.TakeString("topic"));
  LS_ASSIGN(record.topic_id, fields.TakeString("topic_id"));
  LS_ASSIGN(record.stream, fields.TakeString("stream"));
  LS_ASSIGN(const std::int64_t log, fields.TakeInt("first_log", 0));
  record.first_log = LogId(log);
  LS_ASSIGN(const std::string state, fields.TakeString("state"));
  const auto* const found = std::ranges::find(kTableStateNames, state);
  if (found == kTableStateNames.end()) return fields.Fail("unknown table state", "state");
  record.state = static_cast<TableRecord::State>(found - kTableStateNames.begin());
  LS_ASSIGN(record.folder, fields.TakeString("folder"));
  // Dropping the table deletes everything below it.
  if (!IsTopicName(record.folder) || record.folder.find('-') == std::string::npos) {
    return fields.Fail("invalid table folder", "folder");
  }
  for (const auto& [name, value] :
       {std::pair("topic_end", &record.topic_end), std::pair("parse_errors", &record.parse_errors),
        std::pair("paused_until_ms", &record.paused_until_ms)}) {
    LS_ASSIGN(const std::optional<std::int64_t> given, fields.TakeOptionalInt(name, 0));
    *value = given.value_or(0);
  }
  LS_ASSIGN(const std::optional<std::int64_t> released, fields.TakeOptionalInt("released", 0));
  record.released = released.value_or(0) != 0;
  LS_ASSIGN(record.resume, fields.TakeOptionalBool("resume", false));
  for (const auto& [name, value] :
       {std::pair("root", &record.root), std::pair("owner", &record.owner), std::pair("next_owner", &record.next_owner),
        std::pair("catalog_uri", &record.catalog.uri), std::pair("warehouse", &record.catalog.warehouse),
        std::pair("namespace", &record.catalog.ns), std::pair("stopped", &record.stopped)}) {
    LS_ASSIGN(const std::optional<std::string> given, fields.TakeOptionalString(name));
    if (given) *value = *given;
  }
  return record;
}

Task<Result<std::vector<TableRecord>>> ListTableRecords(MetadataStore& meta, OpContext context, std::string topic,
                                                        bool skip_unreadable) {
  KeyRange range;
  range.from = topic.empty() ? std::string(kTableKeyPrefix) + "!" : TableKey(topic, "");
  range.to = TableKey(topic, "~");
  std::vector<TableRecord> records;
  Status unreadable;
  std::int64_t skipped = 0;
  LS_CO_FOR_EACH(const MetadataRecord& stored, IterateRecords(meta, context, range)) {
    Result<TableRecord> record = DecodeStored(stored);
    if (!record.ok() && !skip_unreadable) co_return record.status();
    if (record.ok()) {
      records.push_back(*std::move(record));
    } else if (skipped++ == 0) {
      unreadable = record.status();
    }
  }
  if (skipped > 0) {
    LogMessage(LogLevel::kWarning, "ignoring unreadable table records", unreadable.With("records", skipped));
  }
  // Log IDs only grow, so the latest topic of a name comes first.
  std::ranges::sort(records, std::greater<>(), &TableRecord::first_log);
  std::set<std::string> taken;
  for (TableRecord& record : records) {
    record.name = taken.insert(record.topic).second ? record.topic : record.topic + "~" + record.topic_id;
  }
  std::ranges::sort(records, {}, &TableRecord::name);
  co_return records;
}

Task<Result<TableRecord>> FindTableRecord(MetadataStore& meta, OpContext context, std::string name) {
  const std::string topic = TopicOfTable(name);
  if (!IsTopicName(topic)) co_return NoSuchTable(name);
  LS_CO_ASSIGN(std::vector<TableRecord> records, co_await ListTableRecords(meta, std::move(context), topic));
  for (TableRecord& record : records) {
    if (name == record.name || name == record.topic + "~" + record.topic_id) co_return std::move(record);
  }
  co_return NoSuchTable(name);
}

Task<Result<TableRecord>> ReadTableRecord(MetadataStore& meta, OpContext context, std::string topic, std::string id) {
  const std::string key = TableKey(topic, id);
  LS_CO_ASSIGN(const ReadAnswer stored, co_await meta.Get(std::move(context), Partition::OfKey(key), key));
  if (!stored) co_return NoSuchTable(topic);
  co_return DecodeStored(*stored);
}

Task<Status> WriteTableRecord(MetadataStore& meta, OpContext context, TableRecord& record) {
  const std::string key = TableKey(record.topic, record.topic_id);
  const Partition partition = Partition::OfKey(key);
  const Buffer value(EncodeTableRecord(record));
  const std::optional<std::int64_t> read = record.version < 0 ? std::nullopt : std::optional(record.version);
  LS_CO_ASSIGN(const WriteAnswer written, co_await WriteIfUnchanged(meta, context, partition, key, value, read));
  record.version = written.version;
  co_return OkStatus();
}

Task<Status> DeleteTableRecord(MetadataStore& meta, OpContext context, TableRecord record) {
  const std::string key = TableKey(record.topic, record.topic_id);
  WriteGuard guard;
  guard.delete_version = record.version;
  return meta.Delete(std::move(context), Partition::OfKey(key), key, guard);
}

}  // namespace lakestream::iceberg
