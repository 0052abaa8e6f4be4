#include "iceberg/format/manifest.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "iceberg/format/avro_file.h"
#include "iceberg/format/partition_spec.h"
#include "iceberg/format/table_metadata.h"

namespace lakestream::iceberg {
namespace {

// Readers find fields by the IDs that the specification gives them.
std::string AvroField(int id, std::string_view name, const std::string& type) {
  return R"({"name":")" + std::string(name) + R"(","field-id":)" + std::to_string(id) + R"(,"type":)" + type + "}";
}

std::string OptionalField(int id, std::string_view name, const std::string& type) {
  return AvroField(id, name, R"(["null",)" + type + R"(],"default":null)");
}

std::string AvroRecord(std::string_view name, const std::vector<std::string>& fields) {
  std::string joined;
  for (const std::string& field : fields) joined += (joined.empty() ? "" : ",") + field;
  return R"({"type":"record","name":")" + std::string(name) + R"(","fields":[)" + joined + "]}";
}

std::string AvroList(int element_id, const std::string& type) {
  return R"({"type":"array","element-id":)" + std::to_string(element_id) + R"(,"items":)" + type + "}";
}

constexpr const char* kAvroInt = R"("int")";
constexpr const char* kAvroLong = R"("long")";
constexpr const char* kAvroBytes = R"("bytes")";
constexpr const char* kAvroString = R"("string")";
constexpr const char* kAvroBoolean = R"("boolean")";

/// A map from column IDs. The value's ID follows the key's.
std::string ColumnMapField(int id, std::string_view name, int key_id, const std::string& type) {
  const std::string pair = AvroRecord("k" + std::to_string(key_id) + "_v" + std::to_string(key_id + 1),
                                      {AvroField(key_id, "key", kAvroInt), AvroField(key_id + 1, "value", type)});
  return OptionalField(id, name, R"({"type":"array","logicalType":"map","items":)" + pair + "}");
}

std::string AvroTypeOf(const std::string& type) {
  if (type == "date") return R"({"type":"int","logicalType":"date"})";
  if (type == "time") return R"({"type":"long","logicalType":"time-micros"})";
  if (!type.starts_with("timestamp")) return type == "binary" ? kAvroBytes : '"' + type + '"';
  return std::string(R"({"type":"long","logicalType":"timestamp-micros","adjust-to-utc":)") +
         (type == "timestamptz" ? "true}" : "false}");
}

/// Escapes what Avro does not allow in a name.
std::string AvroNameOf(std::string_view name) {
  constexpr std::string_view kHex = "0123456789ABCDEF";
  std::string escaped = name.empty() || (name[0] >= '0' && name[0] <= '9') ? "_" : "";
  for (const char c : name) {
    if (c == '_' || (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z')) {
      escaped += c;
    } else {
      escaped.append("_x").append(1, kHex[(c >> 4) & 15]).append(1, kHex[c & 15]);
    }
  }
  return escaped;
}

std::string ManifestSchema(const JsonValue& spec, const std::vector<std::string>& types) {
  std::vector<std::string> partition;
  for (const JsonValue& field : Member(spec, "fields").items) {
    partition.push_back(OptionalField(static_cast<int>(Member(field, "field-id").integer),
                                      AvroNameOf(Member(field, "name").text), AvroTypeOf(types[partition.size()])));
  }
  const std::string data_file = AvroRecord(
      "r2", {AvroField(134, "content", kAvroInt), AvroField(100, "file_path", kAvroString),
             AvroField(101, "file_format", kAvroString), AvroField(102, "partition", AvroRecord("r102", partition)),
             AvroField(103, "record_count", kAvroLong), AvroField(104, "file_size_in_bytes", kAvroLong),
             ColumnMapField(108, "column_sizes", 117, kAvroLong), ColumnMapField(109, "value_counts", 119, kAvroLong),
             ColumnMapField(110, "null_value_counts", 121, kAvroLong),
             ColumnMapField(125, "lower_bounds", 126, kAvroBytes), ColumnMapField(128, "upper_bounds", 129, kAvroBytes),
             OptionalField(132, "split_offsets", AvroList(133, kAvroLong))});
  return AvroRecord("manifest_entry",
                    {AvroField(0, "status", kAvroInt), OptionalField(1, "snapshot_id", kAvroLong),
                     OptionalField(3, "sequence_number", kAvroLong),
                     OptionalField(4, "file_sequence_number", kAvroLong), AvroField(2, "data_file", data_file)});
}

struct ListNumber {
  int id;
  const char* name;
  const char* type;
  std::int64_t ManifestFile::* member;
  const char* old_name = "";  ///< As Iceberg's Java library wrote it before version 1.5.
};

constexpr ListNumber kListNumbers[] = {
    {501, "manifest_length", kAvroLong, &ManifestFile::bytes},
    {502, "partition_spec_id", kAvroInt, &ManifestFile::spec_id},
    {517, "content", kAvroInt, &ManifestFile::content},
    {515, "sequence_number", kAvroLong, &ManifestFile::sequence},
    {516, "min_sequence_number", kAvroLong, &ManifestFile::min_sequence},
    {503, "added_snapshot_id", kAvroLong, &ManifestFile::snapshot_id},
    {504, "added_files_count", kAvroInt, &ManifestFile::added_files, "added_data_files_count"},
    {505, "existing_files_count", kAvroInt, &ManifestFile::existing_files, "existing_data_files_count"},
    {506, "deleted_files_count", kAvroInt, &ManifestFile::deleted_files, "deleted_data_files_count"},
    {512, "added_rows_count", kAvroLong, &ManifestFile::added_rows},
    {513, "existing_rows_count", kAvroLong, &ManifestFile::existing_rows},
    {514, "deleted_rows_count", kAvroLong, &ManifestFile::deleted_rows}};

std::string ManifestListSchema() {
  std::vector<std::string> fields = {AvroField(500, "manifest_path", kAvroString)};
  for (const ListNumber& number : kListNumbers) fields.push_back(AvroField(number.id, number.name, number.type));
  const std::string summary = AvroRecord(
      "r508", {AvroField(509, "contains_null", kAvroBoolean), OptionalField(518, "contains_nan", kAvroBoolean),
               OptionalField(510, "lower_bound", kAvroBytes), OptionalField(511, "upper_bound", kAvroBytes)});
  fields.push_back(OptionalField(507, "partitions", AvroList(508, summary)));
  fields.push_back(OptionalField(519, "key_metadata", kAvroBytes));
  return AvroRecord("manifest_file", fields);
}

void AppendValue(std::string& out, std::int64_t value) { AppendAvroLong(out, value); }
void AppendValue(std::string& out, const std::string& value) { AppendAvroBytes(out, value); }

template <class T>
void AppendOptional(std::string& out, const std::optional<T>& value) {
  AppendAvroLong(out, value ? 1 : 0);
  if (value) AppendValue(out, *value);
}

/// A present array of `count` encoded items.
void AppendArray(std::string& out, std::size_t count, const std::string& items) {
  AppendAvroLong(out, 1);
  if (count > 0) AppendAvroLong(out, static_cast<std::int64_t>(count));
  out += items;
  AppendAvroLong(out, 0);
}

template <class T>
void AppendColumnMap(std::string& out, const std::vector<ColumnStats>& columns,
                     std::optional<T> ColumnStats::* member) {
  std::string pairs;
  std::size_t count = 0;
  for (const ColumnStats& column : columns) {
    const std::optional<T>& value = column.*member;
    if (!value) continue;
    AppendAvroLong(pairs, column.id);
    AppendValue(pairs, *value);
    ++count;
  }
  AppendArray(out, count, pairs);
}

void AppendPartitionValue(std::string& out, const PartitionValue& value, const std::string& type) {
  AppendAvroLong(out, std::holds_alternative<std::monostate>(value) ? 0 : 1);
  if (const auto* const bytes = std::get_if<std::string>(&value)) AppendAvroBytes(out, *bytes);
  const auto* const number = std::get_if<std::int64_t>(&value);
  if (number != nullptr && type == "boolean") out += static_cast<char>(*number);
  if (number != nullptr && type != "boolean") AppendAvroLong(out, *number);
}

void AppendEntry(std::string& out, const ManifestEntry& entry, const std::vector<std::string>& types) {
  AppendAvroLong(out, static_cast<std::int64_t>(entry.status));
  AppendOptional(out, entry.snapshot_id);
  AppendOptional(out, entry.sequence);
  // A rewritten file keeps the sequence number of its rows, but is itself as new as the commit.
  AppendOptional(out, entry.status == ManifestEntry::State::kAdded ? std::nullopt : entry.sequence);
  AppendAvroLong(out, entry.deletes ? 1 : 0);
  AppendAvroBytes(out, entry.path);
  AppendAvroBytes(out, "PARQUET");
  for (std::size_t i = 0; i < types.size(); ++i) AppendPartitionValue(out, entry.partition[i], types[i]);
  AppendAvroLong(out, entry.stats.rows);
  AppendAvroLong(out, entry.stats.bytes);
  for (const auto member : {&ColumnStats::bytes, &ColumnStats::values, &ColumnStats::nulls}) {
    AppendColumnMap(out, entry.stats.columns, member);
  }
  AppendColumnMap(out, entry.stats.columns, &ColumnStats::lower);
  AppendColumnMap(out, entry.stats.columns, &ColumnStats::upper);
  std::string offsets;
  for (const std::int64_t offset : entry.stats.row_group_offsets) AppendAvroLong(offsets, offset);
  AppendArray(out, entry.stats.row_group_offsets.size(), offsets);
}

/// Iceberg's binary form of a single value, which is not null.
std::string BoundOf(const PartitionValue& value, const std::string& type) {
  if (const auto* const bytes = std::get_if<std::string>(&value)) return *bytes;
  const auto number = static_cast<std::uint64_t>(std::get<std::int64_t>(value));
  const int bits = type == "boolean" ? 8 : type == "int" || type == "date" ? 32 : 64;
  std::string bytes;
  for (int shift = 0; shift < bits; shift += 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}

PartitionSummary SummarizeField(const std::vector<ManifestEntry>& entries, std::size_t index, const std::string& type) {
  PartitionSummary summary{false, false, {}, {}};
  const PartitionValue* low = nullptr;
  const PartitionValue* high = nullptr;
  for (const ManifestEntry& entry : entries) {
    const PartitionValue& value = entry.partition[index];
    if (std::holds_alternative<std::monostate>(value)) {
      summary.contains_null = true;
      continue;
    }
    if (low == nullptr || value < *low) low = &value;
    if (high == nullptr || *high < value) high = &value;
  }
  if (low == nullptr) return summary;
  summary.lower = BoundOf(*low, type);
  summary.upper = BoundOf(*high, type);
  return summary;
}

std::optional<std::int64_t> OptionalLong(const JsonValue& value) {
  return value.kind == JsonValue::Kind::kInt ? std::optional(value.integer) : std::nullopt;
}

std::optional<std::string> OptionalBytes(const JsonValue& value) {
  return value.kind == JsonValue::Kind::kString ? std::optional(value.text) : std::nullopt;
}

/// Relies on the order of our own manifests, where each map has a subsequence of the columns of column_sizes.
FileStats DecodeStats(const JsonValue& file) {
  FileStats stats{Member(file, "record_count").integer, Member(file, "file_size_in_bytes").integer, {}, {}};
  for (const JsonValue& pair : Member(file, "column_sizes").items) {
    stats.columns.emplace_back().id = static_cast<int>(Member(pair, "key").integer);
  }
  const auto fill = [&](std::string_view name, auto member, auto convert) {
    const std::vector<JsonValue>& pairs = Member(file, name).items;
    auto pair = pairs.begin();
    for (ColumnStats& column : stats.columns) {
      if (pair == pairs.end() || Member(*pair, "key").integer != column.id) continue;
      column.*member = convert(Member(*pair++, "value"));
    }
  };
  fill("column_sizes", &ColumnStats::bytes, OptionalLong);
  fill("value_counts", &ColumnStats::values, OptionalLong);
  fill("null_value_counts", &ColumnStats::nulls, OptionalLong);
  fill("lower_bounds", &ColumnStats::lower, OptionalBytes);
  fill("upper_bounds", &ColumnStats::upper, OptionalBytes);
  for (const JsonValue& offset : Member(file, "split_offsets").items) stats.row_group_offsets.push_back(offset.integer);
  return stats;
}

Status MissingField(std::string_view field) {
  return Corrupt("a manifest or manifest list has a missing or invalid field").With("field", field);
}

Result<ManifestFile> DecodeManifestFile(const JsonValue& record) {
  ManifestFile manifest;
  manifest.path = Member(record, "manifest_path").text;
  if (manifest.path.empty()) return MissingField("manifest_path");
  for (const ListNumber& number : kListNumbers) {
    const JsonValue& value = Member(record, record.Find(number.name) != nullptr ? number.name : number.old_name);
    if (value.kind != JsonValue::Kind::kInt) return MissingField(number.name);
    manifest.*number.member = value.integer;
  }
  manifest.key_metadata = OptionalBytes(Member(record, "key_metadata"));
  const JsonValue& partitions = Member(record, "partitions");
  if (partitions.kind != JsonValue::Kind::kArray) return manifest;
  std::vector<PartitionSummary>& summaries = manifest.partitions.emplace();
  for (const JsonValue& field : partitions.items) {
    const JsonValue& nan = Member(field, "contains_nan");
    summaries.push_back({Member(field, "contains_null").boolean,
                         nan.kind == JsonValue::Kind::kBool ? std::optional(nan.boolean) : std::nullopt,
                         OptionalBytes(Member(field, "lower_bound")), OptionalBytes(Member(field, "upper_bound"))});
  }
  return manifest;
}

}  // namespace

std::string EncodeManifest(const std::vector<ManifestEntry>& entries, const JsonValue& schema, const JsonValue& spec,
                           ManifestFile* described) {
  const std::optional<std::vector<std::string>> types = PartitionTypes(spec, schema);
  LS_INVARIANT(types.has_value(), "a manifest is written for a spec whose types are known");
  ManifestFile& manifest = *described;
  manifest.spec_id = Member(spec, "spec-id").integer;
  manifest.content = !entries.empty() && entries.front().deletes ? 1 : 0;
  manifest.min_sequence = std::numeric_limits<std::int64_t>::max();
  std::string records;
  for (const ManifestEntry& entry : entries) {
    LS_INVARIANT(entry.spec_id == manifest.spec_id, "a manifest has files of one spec");
    LS_INVARIANT(entry.partition.size() == types->size(), "an entry has a value for each partition field");
    AppendEntry(records, entry, *types);
    const bool added = entry.status == ManifestEntry::State::kAdded;
    const bool deleted = entry.status == ManifestEntry::State::kDeleted;
    (added ? manifest.added_files : deleted ? manifest.deleted_files : manifest.existing_files) += 1;
    (added ? manifest.added_rows : deleted ? manifest.deleted_rows : manifest.existing_rows) += entry.stats.rows;
    if (!deleted && entry.sequence) manifest.min_sequence = std::min(manifest.min_sequence, *entry.sequence);
  }
  manifest.partitions.emplace();
  for (std::size_t i = 0; i < types->size(); ++i) {
    manifest.partitions->push_back(SummarizeField(entries, i, (*types)[i]));
  }
  const StringMap header = {{"avro.schema", ManifestSchema(spec, *types)},
                            {"schema", DumpJson(schema)},
                            {"schema-id", std::to_string(Member(schema, "schema-id").integer)},
                            {"partition-spec", DumpJson(Member(spec, "fields"))},
                            {"partition-spec-id", std::to_string(manifest.spec_id)},
                            {"format-version", "2"},
                            {"content", manifest.content == 0 ? "data" : "deletes"}};
  std::string file = EncodeAvroFile(header, std::ssize(entries), records);
  manifest.bytes = std::ssize(file);
  return file;
}

Status DecodeManifest(ByteSpan file, const ManifestFile& manifest, const std::function<void(ManifestEntry)>& take) {
  std::int64_t expected = manifest.added_files + manifest.existing_files + manifest.deleted_files;
  const auto decode = [&](const JsonValue& record) -> Status {
    const JsonValue& data_file = Member(record, "data_file");
    const std::int64_t status = OptionalLong(Member(record, "status")).value_or(-1);
    if (status < 0 || status > 2) return MissingField("status");
    ManifestEntry entry;
    entry.status = static_cast<ManifestEntry::State>(status);
    entry.snapshot_id = OptionalLong(Member(record, "snapshot_id")).value_or(manifest.snapshot_id);
    entry.sequence = OptionalLong(Member(record, "sequence_number")).value_or(manifest.sequence);
    entry.path = Member(data_file, "file_path").text;
    if (entry.path.empty()) return MissingField("file_path");
    entry.spec_id = manifest.spec_id;
    entry.deletes = manifest.content != 0;
    for (const JsonMember& field : Member(data_file, "partition").members) {
      PartitionValue& value = entry.partition.emplace_back();
      if (field.value.kind == JsonValue::Kind::kInt) value = field.value.integer;
      if (field.value.kind == JsonValue::Kind::kBool) value = std::int64_t{field.value.boolean ? 1 : 0};
      if (field.value.kind == JsonValue::Kind::kString) value = field.value.text;
    }
    const std::string& format = Member(data_file, "file_format").text;
    entry.parquet = format == "PARQUET" || format == "parquet";
    for (const JsonValue& id : Member(data_file, "equality_ids").items) {
      entry.equality_ids.push_back(static_cast<int>(id.integer));
    }
    entry.stats = DecodeStats(data_file);
    take(std::move(entry));
    --expected;
    return OkStatus();
  };
  LS_TRY(ReadAvroFile(file, manifest.path, decode).status());
  // A file that was cut between blocks is valid Avro.
  return expected == 0 ? OkStatus() : Corrupt("a manifest lacks entries, or has too many").With("file", manifest.path);
}

std::string EncodeManifestList(const std::vector<ManifestFile>& manifests, StringMap header) {
  std::string records;
  for (const ManifestFile& manifest : manifests) {
    AppendAvroBytes(records, manifest.path);
    for (const ListNumber& number : kListNumbers) AppendAvroLong(records, manifest.*number.member);
    if (manifest.partitions) {
      std::string summaries;
      for (const PartitionSummary& summary : *manifest.partitions) {
        summaries += static_cast<char>(summary.contains_null);
        AppendAvroLong(summaries, summary.contains_nan ? 1 : 0);
        if (summary.contains_nan) summaries += static_cast<char>(*summary.contains_nan);
        AppendOptional(summaries, summary.lower);
        AppendOptional(summaries, summary.upper);
      }
      AppendArray(records, manifest.partitions->size(), summaries);
    } else {
      AppendAvroLong(records, 0);
    }
    AppendOptional(records, manifest.key_metadata);
  }
  header.emplace_back("format-version", "2");
  header.emplace_back("avro.schema", ManifestListSchema());
  return EncodeAvroFile(header, std::ssize(manifests), records);
}

Result<ManifestList> DecodeManifestList(ByteSpan file, std::string_view object) {
  ManifestList list;
  const auto decode = [&](const JsonValue& record) -> Status {
    LS_ASSIGN(list.manifests.emplace_back(), DecodeManifestFile(record));
    return OkStatus();
  };
  LS_ASSIGN(list.header, ReadAvroFile(file, object, decode));
  return list;
}

}  // namespace lakestream::iceberg
