#include "iceberg/table_rebuild.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <optional>
#include <utility>

#include "base/try.h"
#include "export/divergence.h"
#include "export/export_target.h"
#include "export/infer/json_growth.h"
#include "export/schema_growth.h"
#include "export/stream_scanner.h"
#include "export/table/stored_rows.h"
#include "iceberg/column_changes.h"
#include "iceberg/delete_files.h"
#include "iceberg/live_rows.h"
#include "iceberg/offset_set.h"
#include "iceberg/partition_writer.h"
#include "iceberg/upkeep.h"
#include "lakestream/topic.h"
#include "runtime/wait.h"
#include "schema/store/writer_schemas.h"

namespace lakestream::iceberg {
namespace {

constexpr std::int64_t kRecordsPerProgress = 1024;

Status AddOffset(int partition, std::int64_t offset, TopicOffsets& set) {
  if (offset < 0 || offset == std::numeric_limits<std::int64_t>::max() || set.Contains(partition, offset)) {
    return PreconditionFailed("two rows have the same partition and offset")
        .With("partition", partition)
        .With("offset", offset);
  }
  set.Add(partition, offset);
  return OkStatus();
}

class Rebuild {
 public:
  Rebuild(Table& table, const StreamCatalog& catalog, const StreamMetadata* stream, schema::RegistryReader& registry,
          const RebuildOptions& options)
      : table_(table),
        catalog_(catalog),
        stream_(stream),
        options_(options),
        checkpoint_(table.checkpoint()),
        commit_(table.last_commit()),
        snapshot_(Member(table.metadata().json, "current-snapshot-id")),
        schema_id_(Member(table.metadata().json, "current-schema-id")),
        live_(table),
        own_schemas_(registry, options.topic + "-value"),
        draft_(table.NewSnapshot(/*replaces=*/true)) {
    schema_.format = checkpoint_.schema.format;
    schema_.evolves = true;
    if (!FollowsSchemas(schema_.format)) return;
    schema_.writers = std::make_shared<schema::WriterSchemas>(registry);
    if (schema_.format != ValueFormat::kSchema) return;
    schema_.key_writers = std::make_shared<schema::WriterSchemas>(registry, options.topic + "-key");
  }

  Result<RebuildTotals> Run() {
    LS_TRY(ListRows());
    LS_TRY(ChooseColumns());
    LS_TRY(PrepareDraft());
    LS_TRY(WriteRows());
    LS_TRY(Verify());
    // Adding a spec may have loaded a later version.
    const JsonValue& now = table_.metadata().json;
    if (table_.last_commit() != commit_ || Member(now, "current-snapshot-id") != snapshot_ ||
        Member(now, "current-schema-id") != schema_id_) {
      return AlreadyExists("another writer has committed to the table");
    }
    ExportCheckpoint rebuilt = checkpoint_;
    rebuilt.schema = schema_;
    rebuilt.parse_errors = totals_.parse_errors;
    LS_TRY(AlignDeletes(table_, draft_, &live_));
    LS_TRY(Wait(table_.Commit(draft_, rebuilt)));
    totals_.rows = rows_.size();
    return totals_;
  }

 private:
  using TakeRecord = std::function<Status(int partition, const kafka::Record&)>;

  /// Passes the rows of the data files in `manifests` to `take`.
  Status ReadRows(const std::vector<ManifestFile>& manifests, const TableSchema& schema,
                  const std::vector<TableField>& fields, const std::function<Status(StoredRows&)>& take) const {
    const auto take_block = [&](RowBlock block) -> Status {
      LS_TRY(options_.on_progress());
      LS_ASSIGN(const std::unique_ptr<StoredRows> rows, StoredRows::Open(std::move(block), schema, fields));
      return take(*rows);
    };
    for (const ManifestFile& manifest : manifests) {
      LS_ASSIGN(const std::vector<ManifestEntry> files, live_.Files(manifest));
      for (const ManifestEntry& file : files) {
        LS_ASSIGN(const std::unique_ptr<TableFileStream> stream, live_.Open(file));
        LS_TRY(live_.Read(file, *stream, take_block).With("file", file.path));
      }
    }
    return OkStatus();
  }

  /// Passes the records that the topic still has of the table's rows to `take`, and adds them to `found`.
  Status ReadRecords(TopicOffsets& found, const TakeRecord& take) {
    if (stream_ == nullptr) return OkStatus();
    LS_ASSIGN(const auto whole, GetTopicRanges(catalog_.log_storage(), stream_->logs, Isolation::kUncommitted).Get());
    std::vector<LogRange> ranges;
    for (const Result<LogRange>& range : whole) {
      LS_TRY(range.status());
      ranges.push_back(*range);
    }
    // After a restore, other records may have these offsets.
    ExportCheckpoint checked = checkpoint_;
    LS_TRY(MatchPartitions(stream_->logs, ranges, checked));
    LS_ASSIGN(const std::string restore, ReadRestoreId(catalog_));
    LS_TRY(CheckHistory(catalog_, checked, restore));
    ranges.resize(checked.partitions.size());
    std::vector<PartitionProgress> start;
    for (std::size_t p = 0; p < ranges.size(); ++p) {
      ranges[p] = RangeUntil(ranges[p], std::max(ranges[p].first, checked.partitions[p].next));
      start.push_back({stream_->logs[p], ranges[p].first});
    }
    StreamScanner scanner(catalog_.log_storage(), Binding::kKafka, ScanOrder::kFastest, start, ranges);
    for (std::int64_t count = 1;; ++count) {
      LS_ASSIGN(const bool more, scanner.Next());
      if (!more) return OkStatus();
      if (count % kRecordsPerProgress == 0) LS_TRY(options_.on_progress());
      const kafka::Record& record = scanner.record();
      if (!rows_.Contains(scanner.partition(), record.offset)) continue;
      LS_TRY(AddOffset(scanner.partition(), record.offset, found));
      LS_TRY(LoadSchemas(scanner.partition(), record));
      LS_TRY(take(scanner.partition(), record));
    }
  }

  // A gateway may have refused a schema of another subject, whose names the table's readers must not see.
  Status LoadSchemas(int partition, const kafka::Record& record) {
    if (!FollowsSchemas(schema_.format)) return OkStatus();
    const auto load = [](schema::WriterSchemas& schemas, std::string_view named) {
      return schemas.NeedsLoad(named) ? Wait(schemas.Load(OpContext(), named)) : OkStatus();
    };
    if (record.key && schema_.key_writers != nullptr) {
      LS_TRY(load(*schema_.key_writers, schema::SchemaNamedBy(*record.key, record.headers, true)));
    }
    const std::string_view named = schema::SchemaNamedBy(record.value.value_or(""), record.headers, false);
    if (flawed_.Contains(partition, record.offset)) {
      LS_TRY(load(own_schemas_, named));
      if (!own_schemas_.Find(named).ok()) return OkStatus();
    }
    return load(*schema_.writers, named);
  }

  Status ListRows() {
    LS_ASSIGN(manifests_, Wait(table_.CurrentManifests()));
    LS_TRY(live_.LoadDeletes(manifests_));
    if (!live_.compared_fields().empty()) {
      return PreconditionFailed("the table has equality deletes; compact it with your engine first");
    }
    std::erase_if(manifests_, [](const ManifestFile& manifest) { return manifest.content != 0; });
    LS_ASSIGN(old_fields_, DescribeFields(checkpoint_.schema));
    JsonValue schema = table_.metadata().schema();
    std::int64_t last_id = Member(table_.metadata().json, "last-column-id").integer;
    LS_TRY(BindFields(old_fields_, schema, last_id));
    return ReadRows(manifests_, checkpoint_.schema, old_fields_, [this](StoredRows& rows) -> Status {
      for (std::int64_t row = 0; row < rows.size(); ++row) {
        LS_TRY(AddOffset(rows.partition(row), rows.offset(row), rows_));
        if (!FollowsSchemas(schema_.format) || !rows.has_parse_error(row)) continue;
        LS_TRY(AddOffset(rows.partition(row), rows.offset(row), flawed_));
      }
      return OkStatus();
    });
  }

  Status ChooseColumns() {
    if (schema_.format == ValueFormat::kJson) LS_TRY(ChooseJsonColumns());
    if (FollowsSchemas(schema_.format)) LS_TRY(ChooseRegistryColumns());
    AdaptForIceberg(TableSchema(), schema_);
    return OkStatus();
  }

  /// The topic's records go first, since they show their types best.
  Status ChooseJsonColumns() {
    std::vector<std::string> values;
    std::size_t bytes = 0;
    const auto grow = [&]() -> Status {
      GrowJsonColumns(std::vector<std::string_view>(values.begin(), values.end()), schema_.columns);
      for (bool counted = false; !counted;) {
        RowBlockBuilder builder(schema_);
        kafka::Record record;
        for (const std::string& value : values) {
          record.value = value;
          LS_TRY(builder.Add(0, record));
        }
        LS_ASSIGN(const RowBlockBuilder::Parse parse, builder.Seal());
        LS_ASSIGN(const RowBlock block, parse());
        counted = CountJsonValues(block.tallies, schema_.columns);
      }
      values.clear();
      bytes = 0;
      return OkStatus();
    };
    const auto add = [&](int /*partition*/, const kafka::Record& record) {
      constexpr std::size_t kBytesAtOnce = std::size_t{1} << 20;
      if (record.value) bytes += sizeof(std::string) + values.emplace_back(*record.value).size();
      return bytes >= kBytesAtOnce || values.size() >= kRecordsPerProgress ? grow() : OkStatus();
    };
    TopicOffsets found;
    LS_TRY(ReadRecords(found, add));
    LS_TRY(grow());
    LS_TRY(ReadOtherRows(found, [&](StoredRows& rows, std::span<const std::int64_t> chosen) -> Status {
      for (const std::int64_t row : chosen) LS_TRY(add(0, rows.RecordAt(row, schema_)));
      return OkStatus();
    }));
    LS_TRY(grow());
    LS_TRY(DeclareTypes(options_.types, &schema_).status());
    KeepEpochUnits(checkpoint_.schema.columns, schema_.columns);
    return OkStatus();
  }

  /// A sample has chosen them, which may be gone.
  static void KeepEpochUnits(const std::vector<TableColumn>& earlier, std::vector<TableColumn>& columns) {
    for (TableColumn& column : columns) {
      const auto same = std::ranges::find(earlier, column.field, &TableColumn::field);
      if (same == earlier.end()) continue;
      if (column.epoch_unit_guessed && same->epoch_unit_guessed) column.epoch_unit = same->epoch_unit;
      KeepEpochUnits(same->children, column.children);
    }
  }

  Status ChooseRegistryColumns() {
    for (const bool native : {true, false}) {
      schema_.columns.clear();
      schema_.native_types = native;
      schema_.whole_records = checkpoint_.schema.whole_records;
      schema_.branch_records = checkpoint_.schema.branch_records;
      if (!native) schema_.key_writers = nullptr;
      LS_TRY(DeclareTypes(options_.types, &schema_).status());
      ColumnGrowth growth;
      TopicOffsets found;
      LS_TRY(ReadRecords(found, [&](int /*partition*/, const kafka::Record& record) {
        for (const bool of_key : {false, true}) {
          const std::optional<std::string_view>& part = of_key ? record.key : record.value;
          if (!part || (of_key && schema_.key_writers == nullptr)) continue;
          growth.Add(std::string(schema::SchemaHeaderOf(record.headers, of_key)).append(*part), &schema_, of_key);
        }
        return OkStatus();
      }));
      if (found == rows_) break;
      // Rows do not say in which unit they count a time, so they cannot get the types that they lack.
      if (native != checkpoint_.schema.native_types) continue;
      AddColumnsOf(checkpoint_.schema.columns, &schema_);
      break;
    }
    return FitsTableMetadata(schema_) ? OkStatus() : PreconditionFailed("the names of the fields are too long");
  }

  /// Passes the rows that are not in `found` to `take`.
  Status ReadOtherRows(const TopicOffsets& found,
                       const std::function<Status(StoredRows&, std::span<const std::int64_t>)>& take) const {
    if (found == rows_) return OkStatus();
    return ReadRows(manifests_, checkpoint_.schema, old_fields_, [&](StoredRows& rows) {
      std::vector<std::int64_t> chosen;
      for (std::int64_t row = 0; row < rows.size(); ++row) {
        if (!found.Contains(rows.partition(row), rows.offset(row))) chosen.push_back(row);
      }
      return take(rows, chosen);
    });
  }

  Status PrepareDraft() {
    LS_ASSIGN(fields_, DescribeFields(schema_));
    LS_ASSIGN(SchemaDraft columns, ReplaceColumns(table_, old_fields_, fields_));
    // A spec can refer only to what both schemas have.
    Partitioning partitioning = options_.partitioning;
    std::erase_if(partitioning, [&](const model::PartitionTerm& term) {
      const JsonValue* const is = FindNamedField(columns.schema, term.column);
      return is == nullptr || FindStructField(table_.metadata().schema(), Member(*is, "id").integer) == nullptr;
    });
    if (columns.schema != table_.metadata().schema()) draft_.columns = std::move(columns);
    for (const ManifestFile& manifest : manifests_) {
      draft_.removed.insert(manifest.path);
      LS_ASSIGN(const std::vector<ManifestEntry> files, live_.Files(manifest));
      for (const ManifestEntry& file : files) {
        draft_.unlisted_files += 1;
        draft_.unlisted_rows += file.stats.rows;
        draft_.removed_bytes += file.stats.bytes;
      }
    }
    LS_ASSIGN(spec_id_, Wait(table_.PrepareSpec(partitioning, /*make_default=*/false)));
    return OkStatus();
  }

  Status WriteRows() {
    RowBlockBuilder builder(schema_);
    const auto seal = [&builder]() -> Result<RowBlock> {
      LS_ASSIGN(const RowBlockBuilder::Parse parse, builder.Seal());
      return parse();
    };
    TopicOffsets found;
    LS_TRY(ReadRecords(found, [&](int partition, const kafka::Record& record) -> Status {
      LS_TRY(builder.Add(partition, record));
      return builder.full() ? Write(seal()) : OkStatus();
    }));
    LS_TRY(Write(seal()));
    totals_.from_topic = found.size();
    if (found != rows_ && schema_.native_types != checkpoint_.schema.native_types) {
      return AlreadyExists("records were deleted from the topic during the rebuild");
    }
    LS_TRY(ReadOtherRows(found, [&](StoredRows& rows, std::span<const std::int64_t> chosen) -> Status {
      for (std::size_t first = 0, end = 0; first < chosen.size(); first = end) {
        for (; end < chosen.size() && !builder.full(); ++end) {
          LS_TRY(rows.AddTo(builder, chosen[end], schema_));
        }
        LS_ASSIGN(RowBlock block, seal());
        if (FollowsSchemas(schema_.format)) {
          LS_TRY(rows.CopyValues(chosen.subspan(first, end - first), schema_, block));
        }
        LS_TRY(Write(std::move(block)));
      }
      return OkStatus();
    }));
    return FinishFiles();
  }

  Status Write(Result<RowBlock> block) {
    LS_TRY(block.status());
    if (block->counts.rows == 0) return OkStatus();
    LS_TRY(options_.on_progress());
    totals_.parse_errors += block->counts.parse_errors;
    if (!writer_) {
      writer_.emplace(table_, fields_, spec_id_, fmt::format("-r{:016x}.parquet", draft_.id), kDefaultExportFileBytes);
    }
    LS_TRY(writer_->Append(*std::move(block)));
    return writer_->full() ? FinishFiles() : OkStatus();
  }

  Status FinishFiles() {
    if (!writer_) return OkStatus();
    LS_ASSIGN(std::vector<ManifestEntry> files, writer_->Finish());
    writer_.reset();
    return table_.WriteManifests(std::move(files), /*settled=*/false, draft_);
  }

  Status Verify() const {
    TopicOffsets found;
    LS_TRY(ReadRows(draft_.added, schema_, fields_, [&found](StoredRows& rows) -> Status {
      for (std::int64_t row = 0; row < rows.size(); ++row)
        LS_TRY(AddOffset(rows.partition(row), rows.offset(row), found));
      return OkStatus();
    }));
    if (found == rows_) return OkStatus();
    return Corrupt("the new files do not have the rows of the table, which is unchanged")
        .With("expected", rows_.size())
        .With("found", found.size());
  }

  Table& table_;
  const StreamCatalog& catalog_;
  const StreamMetadata* const stream_;
  const RebuildOptions& options_;
  // The table as it was at the start.
  const ExportCheckpoint checkpoint_;
  const std::int64_t commit_;
  const JsonValue snapshot_;
  const JsonValue schema_id_;
  std::vector<ManifestFile> manifests_;
  std::vector<TableField> old_fields_;
  LiveRows live_;
  TopicOffsets rows_;
  TopicOffsets flawed_;  // those with a parse error, for the format schema

  schema::WriterSchemas own_schemas_;
  TableSchema schema_;
  std::vector<TableField> fields_;
  std::int64_t spec_id_ = 0;
  SnapshotDraft draft_;
  std::optional<PartitionWriter> writer_;
  RebuildTotals totals_;
};

}  // namespace

Result<RebuildTotals> RebuildTable(Table& table, const StreamCatalog& catalog, const StreamMetadata* stream,
                                   schema::RegistryReader& registry, const RebuildOptions& options) {
  LS_TRY(Relocate(table));
  LS_TRY(ConvertAfterRollback(table, kDefaultExportFileBytes));
  return Rebuild(table, catalog, stream, registry, options).Run();
}

}  // namespace lakestream::iceberg
