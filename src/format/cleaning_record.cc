#include "format/cleaning_record.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "format/json.h"
#include "format/log_records.h"

namespace lakestream {
namespace {

constexpr std::string_view kSegmentPrefix = "lkk-";
constexpr std::string_view kSegmentSuffix = ".keys";
constexpr std::size_t kSegmentUuidBytes = 36;
/// Sums of a few sizes or times cannot overflow.
constexpr std::int64_t kMaxCleaningNumber = std::int64_t{1} << 48;

JsonValue CoverTimesJson(const std::vector<CoverTime>& times) {
  JsonValue list = JsonValue::Array();
  for (const CoverTime& time : times) {
    JsonValue json = JsonValue::Object();
    list.Append(std::move(json.Add("end", JsonValue::Int(time.end.value())).Add("ms", JsonValue::Int(time.ms))));
  }
  return list;
}

JsonValue SegmentJson(const SegmentInfo& segment) {
  JsonValue json = JsonValue::Object();
  json.Add("name", JsonValue::String(segment.name))
      .Add("first", JsonValue::Int(segment.first.value()))
      .Add("end", JsonValue::Int(segment.end.value()))
      .Add("bytes", JsonValue::Int(segment.bytes))
      .Add("footer_bytes", JsonValue::Int(segment.footer_bytes))
      .Add("records", JsonValue::Int(segment.records))
      .Add("payload_bytes", JsonValue::Int(segment.payload_bytes))
      .Add("max_timestamp", JsonValue::Int(segment.max_timestamp))
      .Add("first_ms", JsonValue::Int(segment.first_ms))
      .Add("newest_ms", JsonValue::Int(segment.newest_ms));
  if (segment.first_tombstone) json.Add("first_tombstone", JsonValue::Int(segment.first_tombstone->value()));
  return json;
}

Result<Offset> TakeCleaningOffset(JsonFields& fields, std::string_view name, Offset min, Offset max) {
  LS_ASSIGN(const std::int64_t value, fields.TakeInt(name, min.value(), max.value()));
  return Offset(value);
}

bool IsSegmentName(std::string_view name) { return name.find('/') == std::string_view::npos && LogOfSegment(name); }

Result<SegmentInfo> TakeSegment(JsonFields fields, Offset from, Offset until) {
  SegmentInfo segment;
  LS_ASSIGN(segment.name, fields.TakeString("name"));
  if (!IsSegmentName(segment.name)) return fields.Fail("invalid segment name", "name");
  LS_ASSIGN(segment.first, TakeCleaningOffset(fields, "first", from, until - 1));
  LS_ASSIGN(segment.end, TakeCleaningOffset(fields, "end", segment.first + 1, until));
  LS_ASSIGN(segment.bytes, fields.TakeInt("bytes", 1, kMaxCleaningNumber));
  LS_ASSIGN(segment.footer_bytes, fields.TakeInt("footer_bytes", 1, segment.bytes));
  LS_ASSIGN(segment.records, fields.TakeInt("records", 1, std::min(segment.end - segment.first, kMaxCleaningNumber)));
  LS_ASSIGN(segment.payload_bytes, fields.TakeInt("payload_bytes", 1, kMaxCleaningNumber));
  LS_ASSIGN(segment.max_timestamp, fields.TakeInt("max_timestamp", -1));
  LS_ASSIGN(segment.first_ms, fields.TakeInt("first_ms", 0, kMaxCleaningNumber));
  LS_ASSIGN(segment.newest_ms, fields.TakeInt("newest_ms", segment.first_ms, kMaxCleaningNumber));
  LS_ASSIGN(const std::optional<std::int64_t> tombstone,
            fields.TakeOptionalInt("first_tombstone", segment.first.value(), segment.end.value() - 1));
  if (tombstone) segment.first_tombstone = Offset(*tombstone);
  return segment;
}

/// An absent list is damage: it would read as a log without survivors.
Result<std::vector<JsonValue>> TakeCleaningList(JsonFields& fields, std::string_view name) {
  std::optional<JsonValue> list = fields.Take(name);
  if (!list || list->kind != JsonValue::Kind::kArray) return fields.Fail("expected an array", name);
  return std::move(list->items);
}

Result<std::vector<CoverTime>> TakeCoverTimes(JsonFields& fields, std::string_view name, Offset until) {
  LS_ASSIGN(std::vector<JsonValue> items, TakeCleaningList(fields, name));
  std::vector<CoverTime> times;
  for (JsonValue& item : items) {
    JsonFields one(std::move(item), fields.object(), std::string(name) + ".");
    CoverTime time;
    LS_ASSIGN(time.end, TakeCleaningOffset(one, "end", times.empty() ? Offset(0) : times.back().end, until));
    LS_ASSIGN(time.ms, one.TakeInt("ms", 0, kMaxCleaningNumber));
    times.push_back(time);
  }
  return times;
}

}  // namespace

bool IsCleaningKey(std::string_view key) {
  return key.starts_with("/lakestream/gateway/logs/") && key.ends_with("/cleaning");
}

std::string SegmentName(LogId log, std::string_view uuid) {
  return std::string(kSegmentPrefix).append(log.ToString()).append("-").append(uuid).append(kSegmentSuffix);
}

std::optional<LogId> LogOfSegment(std::string_view key) {
  key.remove_prefix(key.rfind('/') + 1);
  if (!key.starts_with(kSegmentPrefix) || !key.ends_with(kSegmentSuffix)) return std::nullopt;
  key.remove_prefix(kSegmentPrefix.size());
  const std::size_t dash = key.find('-');
  if (dash == std::string_view::npos || key.size() - dash != 1 + kSegmentUuidBytes + kSegmentSuffix.size()) {
    return std::nullopt;
  }
  const std::optional<std::int64_t> log = ParseDecimal(key.substr(0, dash));
  return log ? std::optional(LogId(*log)) : std::nullopt;
}

std::vector<std::string> CleaningRecord::AllFiles() const {
  std::vector<std::string> all = files;
  for (const SegmentInfo& segment : segments) all.push_back(segment.name);
  return all;
}

std::optional<Offset> CleaningRecord::FirstTombstone() const {
  for (const SegmentInfo& segment : segments) {
    if (segment.first_tombstone) return segment.first_tombstone;
  }
  return std::nullopt;
}

std::string EncodeCleaningRecord(const CleaningRecord& record) {
  JsonValue segments = JsonValue::Array();
  for (const SegmentInfo& segment : record.segments) segments.Append(SegmentJson(segment));
  JsonValue files = JsonValue::Array();
  for (const std::string& file : record.files) files.Append(JsonValue::String(file));
  JsonValue json = JsonValue::Object();
  json.Add("version", JsonValue::Int(1))
      .Add("end", JsonValue::Int(record.end.value()))
      .Add("published", JsonValue::Int(record.published.value()))
      .Add("next_end", JsonValue::Int(record.next_end.value()))
      .Add("next_ms", JsonValue::Int(record.next_ms))
      .Add("log_bytes", JsonValue::Int(record.log_bytes))
      .Add("pass_ms", JsonValue::Int(record.pass_ms))
      .Add("grace_ms", JsonValue::Int(record.grace_ms))
      .Add("segments", std::move(segments))
      .Add("trims", CoverTimesJson(record.trims))
      .Add("tombstones", CoverTimesJson(record.tombstones))
      .Add("owner", JsonValue::String(record.owner))
      .Add("pass", JsonValue::String(record.pass))
      .Add("files", std::move(files));
  return DumpJson(json);
}

Result<CleaningRecord> DecodeCleaningRecord(std::string_view value, std::string_view object) {
  LS_ASSIGN(JsonFields fields, JsonFields::Parse(value, object));
  LS_ASSIGN(const std::int64_t version, fields.TakeInt("version", 1));
  if (version > 1) return Unimplemented("the cleaning record was written by a newer release").With("object", object);
  CleaningRecord record;
  LS_ASSIGN(record.end, TakeCleaningOffset(fields, "end", Offset(0), Offset(INT64_MAX)));
  LS_ASSIGN(record.published, TakeCleaningOffset(fields, "published", Offset(0), record.end));
  LS_ASSIGN(record.next_end, TakeCleaningOffset(fields, "next_end", record.end, Offset(INT64_MAX)));
  LS_ASSIGN(record.next_ms, fields.TakeInt("next_ms", 0, kMaxCleaningNumber));
  LS_ASSIGN(record.log_bytes, fields.TakeInt("log_bytes", 0));
  LS_ASSIGN(record.pass_ms, fields.TakeInt("pass_ms", 0, kMaxCleaningNumber));
  LS_ASSIGN(record.grace_ms, fields.TakeInt("grace_ms", 0, kMaxCleaningNumber));
  LS_ASSIGN(std::vector<JsonValue> segments, TakeCleaningList(fields, "segments"));
  for (JsonValue& item : segments) {
    const Offset from = record.segments.empty() ? Offset(0) : record.segments.back().end;
    LS_ASSIGN(SegmentInfo segment, TakeSegment(JsonFields(std::move(item), object, "segments."), from, record.end));
    record.segments.push_back(std::move(segment));
  }
  LS_ASSIGN(record.trims, TakeCoverTimes(fields, "trims", record.published));
  LS_ASSIGN(record.tombstones, TakeCoverTimes(fields, "tombstones", record.published));
  LS_ASSIGN(record.owner, fields.TakeString("owner"));
  LS_ASSIGN(record.pass, fields.TakeString("pass"));
  LS_ASSIGN(std::vector<JsonValue> files, TakeCleaningList(fields, "files"));
  for (JsonValue& file : files) {
    if (!IsSegmentName(file.text)) return fields.Fail("invalid segment name", "files");
    record.files.push_back(std::move(file.text));
  }
  return record;
}

}  // namespace lakestream
