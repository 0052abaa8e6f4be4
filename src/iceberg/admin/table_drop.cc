#include "iceberg/admin/table_drop.h"

#include <filesystem>
#include <memory>
#include <string>
#include <utility>

#include "base/half_done.h"
#include "base/logging.h"
#include "base/try.h"
#include "log/trim/table_offset.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

Result<std::vector<std::string>> NamesOfAllFiles(const TableFiles& files) {
  std::vector<std::string> names;
  LS_TRY(Wait(files.List("", [&names](const ObjectInfo& file) { names.push_back(file.key); })));
  return names;
}

Status DeleteAllFiles(const TableFiles& files) {
  LS_ASSIGN(std::vector<std::string> names, NamesOfAllFiles(files));
  LS_TRY(Wait(files.Delete(std::move(names))));
  std::error_code ignored;  // only empty folders are left
  constexpr std::string_view kScheme = "file://";
  if (!files.store->s3()) std::filesystem::remove_all(files.location().substr(kScheme.size()), ignored);
  return OkStatus();
}

Status DisposeOfFiles(MetadataStore& meta, TableRecord& record, Table& table, DroppedFiles verdict) {
  const TableFiles* const found = table.catalog().files();
  const TableFiles& files = found != nullptr ? *found : table.files();
  if (verdict == DroppedFiles::kPurged) return OkStatus();
  // Only the first attempt has the catalog's credentials, and the location that it has chosen.
  if (verdict == DroppedFiles::kToDelete || (record.released && !UsesVendedCredentials())) {
    if (!record.catalog.uri.empty() && !std::exchange(record.released, true)) {
      LS_TRY(Wait(WriteTableRecord(meta, OpContext(), record)));
    }
    const Status deleted = DeleteAllFiles(files);
    if (deleted.ok() || record.catalog.uri.empty() || !(files.placed || UsesVendedCredentials())) return deleted;
    return deleted.With("delete_by_hand", files.location());
  }
  if (verdict == DroppedFiles::kUnknown) {
    const Result<std::vector<std::string>> names = NamesOfAllFiles(files);
    if (names.ok() && names->empty()) return OkStatus();
  }
  const Status why = PreconditionFailed(
      verdict == DroppedFiles::kRetained
          ? "the catalog does not allow deleting them"
          : "the catalog may have the table under another name, and deleting them would destroy that table");
  LogMessage(LogLevel::kWarning, "the table's files are kept", why.With("location", files.location()));
  return OkStatus();
}

/// Null if no file of the table is this deployment's.
Result<std::unique_ptr<Table>> OpenToDrop(TopicTables& tables, const TableRecord& record) {
  if (!tables.Owns(record)) return std::unique_ptr<Table>();
  Result<std::unique_ptr<Table>> table = tables.Open(record, OpContext());
  if (table.status().code() == StatusCode::kNotFound) return std::unique_ptr<Table>();
  return table;
}

Status FinishDrop(MetadataStore& meta, TableRecord& record, const std::vector<LogId>& logs, Table* table,
                  DroppedFiles verdict) {
  if (table != nullptr) LS_TRY(DisposeOfFiles(meta, record, *table, verdict));
  // A later table of the topic starts from its oldest record.
  for (const LogId log : logs) LS_TRY(Wait(SetTableOffset(meta, OpContext(), log, Offset(0))));
  return Wait(DeleteTableRecord(meta, OpContext(), record));
}

}  // namespace

Status DropUnmaintainedTable(TopicTables& tables, MetadataStore& meta, TableRecord record,
                             const std::vector<LogId>& logs) {
  const TableRecord::State before = std::exchange(record.state, TableRecord::State::kDropping);
  if (before != record.state) LS_TRY(Wait(WriteTableRecord(meta, OpContext(), record)));
  const Result<std::unique_ptr<Table>> table = OpenToDrop(tables, record);
  Result<DroppedFiles> verdict = DroppedFiles::kUnknown;
  if (!table.ok()) verdict = table.status();
  if (table.ok() && *table != nullptr) verdict = Wait((*table)->catalog().Drop());
  if (verdict.ok()) return HalfDone(FinishDrop(meta, record, logs, table->get(), *verdict));
  // An earlier drop may have got further.
  if (verdict.status().code() == StatusCode::kIndeterminate || before == record.state)
    return HalfDone(verdict.status());
  record.state = before;
  LS_TRY(HalfDone(Wait(WriteTableRecord(meta, OpContext(), record))));
  return verdict.status();
}

}  // namespace lakestream::iceberg
