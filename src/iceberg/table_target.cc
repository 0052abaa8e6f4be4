#include "iceberg/table_target.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/invariant.h"
#include "base/logging.h"
#include "base/try.h"
#include "export/requested_schema.h"
#include "iceberg/column_changes.h"
#include "iceberg/live_misfits.h"
#include "iceberg/partition_writer.h"
#include "iceberg/upkeep.h"
#include "iceberg/upserts.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

std::string EncodeIfPresent(const ExportState& state) {
  return state.checkpoint ? EncodeExportCheckpoint(*state.checkpoint) : "";
}

Status CheckPosition(const Table& table, const std::string& checkpoint) {
  const std::string loaded = table.exists() ? EncodeExportCheckpoint(table.checkpoint()) : "";
  return loaded == checkpoint ? OkStatus() : AlreadyExists("another writer has committed to the table");
}

/// Makes the commits that a move or a rollback calls for, provided that the table is at `checkpoint`.
Status CatchUp(Table& table, const std::string& checkpoint, std::int64_t file_bytes) {
  LS_TRY(CheckPosition(table, checkpoint));
  if (!table.exists()) return OkStatus();
  LS_TRY(Relocate(table));
  LS_TRY(ConvertAfterRollback(table, file_bytes));
  return CheckPosition(table, checkpoint);
}

class TableBatch final : public ExportBatch {
 public:
  TableBatch(Table& table, const TableTargetOptions& options, const ExportState& state, ExportCheckpoint start)
      : table_(table), options_(options), expected_(EncodeIfPresent(state)), start_(std::move(start)) {
    if (start_.upsert) upserts_.emplace(table.runtime().random, start_.schema.format);
  }

  Status Append(RowBlock block) override {
    if (fields_.empty()) fields_ = DescribeFields(block);
    if (upserts_) {
      LS_ASSIGN(block, upserts_->Add(block));
    }
    if (block.counts.rows == 0) return OkStatus();
    LS_TRY(Prepare());
    return writer_->Append(std::move(block));
  }

  bool full() const override { return (writer_ && writer_->full()) || (upserts_ && upserts_->full()); }
  bool Accepts(bool /*oversized*/) const override { return true; }

  Status CheckKeys(const KeyCheck& check) override {
    LS_INVARIANT(upserts_.has_value(), "only an upsert table compares keys");
    LS_TRY(FinishFiles());
    const Result<KeyFindings> earlier = ScanKeys();
    if (earlier.status().code() == StatusCode::kNotFound) {
      // Another writer may have replaced the file, and expired its snapshots.
      const std::string version = table_.metadata().file;
      LS_TRY(Wait(table_.Refresh()));
      if (!table_.exists() || table_.metadata().file != version)
        return AlreadyExists("another writer has committed to the table");
    }
    LS_TRY(earlier.status());
    LS_TRY(CheckUnchanged());
    Status checked = check(*earlier, upserts_->findings());
    keys_checked_ = checked.ok();
    if (!checked.ok()) (void)DiscardFiles();
    return checked;
  }

  Result<Written> Commit(const ExportCheckpoint& checkpoint, std::int64_t missing) override {
    LS_INVARIANT(!upserts_ || keys_checked_, "the check of keys finds the rows to delete");
    if (!upserts_) LS_TRY(FinishFiles());
    SnapshotDraft draft = table_.NewSnapshot(/*replaces=*/false);
    draft.missing_records = missing;
    const std::int64_t files = std::ssize(written_);
    LS_ASSIGN(const std::int64_t removed_rows, upserts_ ? DeleteReplacedRows(draft) : std::int64_t{0});
    LS_TRY(table_.WriteManifests(std::move(written_), /*settled=*/false, draft));
    LS_TRY(CheckUnchanged());
    LS_TRY(Wait(table_.Commit(draft, checkpoint)));
    return Written{files, draft.added_bytes, removed_rows};
  }

 private:
  Status FinishFiles() {
    LS_INVARIANT(!fields_.empty(), "a batch has its columns from a block before it is committed");
    LS_TRY(Prepare());
    LS_ASSIGN(written_, writer_->Finish());
    return OkStatus();
  }

  /// The sweep would take them only after another commit, which a stopped table does not make.
  Status DiscardFiles() const {
    if (!MayDeleteFiles(table_.files(), table_.metadata().properties())) return OkStatus();
    std::vector<std::string> names;
    for (const ManifestEntry& file : written_) {
      LS_ASSIGN(names.emplace_back(), table_.NameOf(file.path));
    }
    return Wait(table_.files().Delete(std::move(names)));
  }

  /// Returns what the checkpoint does not say about the table's earlier keys.
  Result<KeyFindings> ScanKeys() {
    LS_TRY(upserts_->FindReplacedRows(table_, written_));
    const bool lacks_forms = start_.upsert->key_forms.empty() && !upserts_->findings().forms.empty();
    const bool lacks_shapes = start_.upsert->key_shapes.empty() && !upserts_->findings().shapes.empty();
    if (!lacks_forms && !lacks_shapes) return KeyFindings();
    return SurveyKeys(table_);
  }

  /// Returns their number.
  Result<std::int64_t> DeleteReplacedRows(SnapshotDraft& draft) {
    draft.upserts = true;
    LS_ASSIGN(std::vector<ManifestEntry> deletes, upserts_->DeleteReplacedRows(table_));
    std::int64_t rows = 0;
    for (const ManifestEntry& file : deletes) rows += file.stats.rows;
    LS_TRY(table_.WriteManifests(std::move(deletes), /*settled=*/false, draft));
    return rows;
  }

  Partitioning DefaultPartitioning(bool hourly) const {
    return upserts_ && !hourly ? Partitioning() : ByTimestamp(hourly);
  }

  /// Any commit may load a later version of the table, with another writer's rows. New columns store `start_`.
  Status CheckUnchanged() const {
    return CheckPosition(table_, expected_).ok() ? OkStatus() : CheckPosition(table_, EncodeExportCheckpoint(start_));
  }

  Status Prepare() {
    if (writer_) return OkStatus();
    LS_TRY(Wait(table_.Refresh()));
    LS_TRY(CatchUp(table_, expected_, options_.file_bytes));
    LS_TRY(Wait(table_.PrepareColumns(fields_, start_, options_.partitioning.value_or(DefaultPartitioning(false)))));
    LS_ASSIGN(const std::int64_t spec_id, PreparePartitioning());
    const std::int64_t schema_id = Member(table_.metadata().schema(), "schema-id").integer;
    writer_ = std::make_unique<PartitionWriter>(table_, fields_, spec_id, "-s" + std::to_string(schema_id) + ".parquet",
                                                options_.file_bytes);
    return OkStatus();
  }

  /// Returns the ID of the spec for our files.
  Result<std::int64_t> PreparePartitioning() {
    const TableMetadata& metadata = table_.metadata();
    const JsonValue& default_id = Member(metadata.json, "default-spec-id");
    const auto is_default = [&](bool hourly) {
      return Member(MakeSpec(ByTimestamp(hourly), metadata.schema(), metadata.json), "spec-id") == default_id;
    };
    const Partitioning partitioning =
        options_.partitioning.value_or(is_default(false) ? ByTimestamp(false) : DefaultPartitioning(is_default(true)));
    for (const model::PartitionTerm& term : partitioning) {
      if (CanApply(term, metadata.schema())) continue;
      LogMessage(LogLevel::kWarning, "a table is not partitioned by a column",
                 InvalidArgument("the column does not exist yet, or its type does not suit the transform")
                     .With("table", table_.files().location())
                     .With("column", term.column));
    }
    // A default that another engine has chosen stays, although our files have a spec of their own.
    const bool ours =
        NumberIn(metadata.properties(), kSpecProperty) == default_id.integer || is_default(false) || is_default(true);
    return Wait(table_.PrepareSpec(partitioning, options_.partitioning && ours));
  }

  Table& table_;
  const TableTargetOptions& options_;
  const std::string expected_;
  const ExportCheckpoint start_;
  std::vector<TableField> fields_;
  std::unique_ptr<PartitionWriter> writer_;
  std::vector<ManifestEntry> written_;
  std::optional<UpsertBatch> upserts_;
  bool keys_checked_ = false;
};

void AdoptFieldTypes(const JsonValue& parent, const std::vector<TableColumn>& known, std::vector<TableColumn>& columns);

/// Makes a placeholder the list or struct that `type` is. A struct needs one field, and values bring the others.
void AdoptShape(const JsonValue& type, TableColumn& column) {
  const std::vector<JsonValue>& fields = Member(type, "fields").items;
  if (fields.empty() && type.Find("element") == nullptr) return;
  TableColumn part = column;
  part.field = part.name = fields.empty() ? "element" : Member(fields.front(), "name").text;
  SetColumnType(column, TableColumn{"", "", fields.empty() ? ColumnType::kList : ColumnType::kStruct, {part}});
}

/// `type` is the column's in the table. `known` is null if the column is new to us.
void AdoptType(const JsonValue& type, const TableColumn* known, TableColumn& column) {
  const std::vector<TableColumn> none;
  const std::vector<TableColumn>& children = known == nullptr ? none : known->children;
  if (type.kind == JsonValue::Kind::kObject) {
    if (known == nullptr && column.placeholder) AdoptShape(type, column);
    if (column.type == ColumnType::kStruct) AdoptFieldTypes(type, children, column.children);
    if (column.type == ColumnType::kList) {
      AdoptType(Member(type, "element"), children.empty() ? nullptr : &children.front(), column.children.front());
    }
  } else if (known == nullptr && !column.declared) {
    std::string name = type.text == "long" ? "int64" : type.text;
    std::erase(name, ' ');
    if (const Result<RequestedType> scalar = ParseRequestedType("column=" + name); scalar.ok()) {
      column = TableColumn{column.field, column.name, scalar->type, {}, scalar->precision, scalar->scale};
      column.settled = true;
    }
  }
}

/// `columns` begins with those of `known`.
void AdoptFieldTypes(const JsonValue& parent, const std::vector<TableColumn>& known,
                     std::vector<TableColumn>& columns) {
  for (const JsonValue& field : Member(parent, "fields").items) {
    const auto column = std::ranges::find(columns, Member(field, "name").text, &TableColumn::name);
    if (column == columns.end()) continue;
    const auto index = static_cast<std::size_t>(column - columns.begin());
    AdoptType(Member(field, "type"), index < known.size() ? &known[index] : nullptr, *column);
  }
}

}  // namespace

Result<ExportState> TableTarget::Load() {
  LS_TRY(Wait(table_.Refresh()));
  if (table_.exists()) return ExportState{table_.last_commit(), table_.checkpoint()};
  if (options_.create) return ExportState();
  return NotFound(
             "the table is missing; restore its files, or drop it to start again, which deletes its remaining files "
             "and loses the rows whose records are no longer in the topic")
      .With("location", table_.files().location());
}

Status TableTarget::Evolve(ExportState& state, const TableSchema& known, const RecordLookup& lookup,
                           TableSchema& grown) {
  const std::string expected = EncodeIfPresent(state);
  LS_TRY(Wait(table_.Refresh()));
  LS_TRY(CatchUp(table_, expected, options_.file_bytes));
  if (!table_.exists()) return OkStatus();
  table_.MatchNames(grown);
  // JSON has no types of its own, so a column that another engine has added decides how its field is parsed.
  if (grown.format == ValueFormat::kJson) AdoptFieldTypes(table_.metadata().schema(), known.columns, grown.columns);
  const std::int64_t commit = table_.last_commit();
  LS_TRY(ChangeColumns(table_, options_.file_bytes, lookup, grown));
  if (table_.last_commit() == commit) return OkStatus();
  ExportCheckpoint stored = *state.checkpoint;
  stored.schema = grown;
  stored.parse_errors = table_.checkpoint().parse_errors;  // rows may have been repaired
  LS_TRY(CheckPosition(table_, EncodeExportCheckpoint(stored)));
  state = ExportState{table_.last_commit(), table_.checkpoint()};
  return OkStatus();
}

Result<bool> TableTarget::ChooseTextColumns(const ExportState& state, TableSchema& schema) {
  if (std::ranges::none_of(schema.columns, HasManyMisfits)) return false;
  LS_TRY(Wait(table_.Refresh()));
  LS_TRY(CatchUp(table_, EncodeIfPresent(state), options_.file_bytes));
  Result<bool> changed = MakeMisfitColumnsText(table_, schema);
  // Another writer may have replaced the file, and expired its snapshots.
  if (changed.status().code() == StatusCode::kNotFound) return changed.status().As(StatusCode::kAlreadyExists);
  return changed;
}

std::unique_ptr<ExportBatch> TableTarget::StartBatch(const ExportState& state, const ExportCheckpoint& start) {
  return std::make_unique<TableBatch>(table_, options_, state, start);
}

}  // namespace lakestream::iceberg
