#include "server/group_state/stuck_partitions.h"

#include <vector>

#include "base/try.h"
#include "format/json.h"
#include "meta/iterators.h"

namespace lakestream::server::groups {
namespace {

constexpr std::string_view kStuckReportPrefix = "/lakestream/gateway/stuck-partitions/";

Status DecodeStuckReport(const MetadataRecord& record, StuckPartitions& stuck) {
  LS_ASSIGN(JsonFields report, JsonFields::Parse(record.value.text(), record.key));
  LS_ASSIGN(std::vector<JsonValue> rows, report.TakeArray("partitions"));
  for (JsonValue& json : rows) {
    JsonFields row(std::move(json), record.key, "partitions.");
    LS_ASSIGN(const std::string digest, row.TakeString("digest"));
    LS_ASSIGN(const std::int64_t log, row.TakeInt("log", 0));
    StuckPartition& one = stuck[{digest, LogId(log)}];
    LS_ASSIGN(one.group, row.TakeString("group"));
    LS_ASSIGN(one.topic, row.TakeString("topic"));
    LS_ASSIGN(const std::int64_t partition, row.TakeInt("partition", 0, INT32_MAX));
    one.partition = static_cast<std::int32_t>(partition);
    LS_ASSIGN(one.offset, row.TakeInt("offset", -1));
    LS_ASSIGN(one.since_ms, row.TakeInt("since_ms", 0));
    LS_ASSIGN(one.certain, row.TakeOptionalBool("certain", true));
  }
  return OkStatus();
}

}  // namespace

Partition StuckReportPartition() { return Partition::Named(kStuckReportPrefix); }

std::string StuckReportKey(std::int32_t node_id) { return std::string(kStuckReportPrefix) + std::to_string(node_id); }

Buffer EncodeStuckReport(const StuckPartitions& stuck) {
  JsonValue rows = JsonValue::Array();
  for (const auto& [key, one] : stuck) {
    rows.items.emplace_back(JsonValue::Object())
        .Add("digest", JsonValue::String(key.first))
        .Add("log", JsonValue::Int(key.second.value()))
        .Add("group", JsonValue::String(one.group))
        .Add("topic", JsonValue::String(one.topic))
        .Add("partition", JsonValue::Int(one.partition))
        .Add("offset", JsonValue::Int(one.offset))
        .Add("since_ms", JsonValue::Int(one.since_ms))
        .Add("certain", JsonValue::Bool(one.certain));
  }
  return Buffer(DumpJson(JsonValue::Object().Add("version", JsonValue::Int(1)).Add("partitions", std::move(rows))));
}

Task<Result<StuckPartitions>> ReadStuckPartitions(MetadataStore& metadata, OpContext context) {
  const std::string prefix(kStuckReportPrefix);
  const KeyRange range{StuckReportPartition(), prefix + "0", prefix + ":"};  // ':' follows '9'
  StuckPartitions stuck;
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(metadata, context, range)) {
    LS_CO_TRY(DecodeStuckReport(record, stuck));
  }
  co_return stuck;
}

}  // namespace lakestream::server::groups
