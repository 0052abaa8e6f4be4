#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "cli/command.h"
#include "cli/environment.h"
#include "cli/exit_code.h"
#include "cli/tree_text.h"
#include "export/schema_growth.h"
#include "iceberg/admin/table_admin.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

struct TableListOptions {
  bool json = false;
};

struct TableRebuildOptions {
  std::string name;
  bool json = false;
};

struct TableNameOptions {
  std::string name;
};

JsonValue DescribeTable(const iceberg::TableRecord& record, const Result<iceberg::TableSummary>& summary) {
  const auto known = [&summary](std::int64_t iceberg::TableSummary::* number) {
    return summary.ok() ? JsonValue::Int((*summary).*number) : JsonValue::Null();
  };
  std::string_view state = iceberg::TableStateName(record.state);
  if (record.state == iceberg::TableRecord::State::kNew && !record.stopped.empty()) state = "stopped";
  if (summary.ok() && record.state != iceberg::TableRecord::State::kDropping) {
    if (summary->orphaned) state = "orphaned";
    if (!summary->conflict.ok()) state = "stopped";
    if (!summary->divergence.ok()) state = "diverged";
  }
  return JsonValue::Object()
      .Add("table", JsonValue::String(record.name))
      .Add("state", JsonValue::String(state))
      .Add("rows", known(&iceberg::TableSummary::rows))
      .Add("files", known(&iceberg::TableSummary::data_files))
      .Add("lag", summary.ok() && summary->lag ? JsonValue::Int(*summary->lag) : JsonValue::Null())
      .Add("missing", known(&iceberg::TableSummary::missing_records))
      .Add("parse_errors", known(&iceberg::TableSummary::parse_errors))
      .Add("write", summary.ok() ? JsonValue::String(summary->upsert ? "upsert" : "append") : JsonValue::Null())
      .Add("location", summary.ok() ? JsonValue::String(summary->location) : JsonValue::Null());
}

JsonValue DescribeOverflow(const Result<iceberg::TableSummary>& summary) {
  if (!summary.ok()) return JsonValue::Null();
  JsonValue paths = JsonValue::Array();
  for (const std::string& path : summary->overflow_columns) paths.Append(JsonValue::String(path));
  return paths;
}

Status PrintTables(Environment& environment, const TableListOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.OpenToRead());
  LS_ASSIGN(const auto records, Wait(iceberg::ListTableRecords(deployment->metadata(), OpContext(), "")));
  iceberg::TopicTables tables(environment.runtime(), deployment->options());
  JsonValue list = JsonValue::Array();
  for (const iceberg::TableRecord& record : records) {
    const Result<iceberg::TableSummary> summary = iceberg::SummarizeTable(tables, environment.catalog(), record);
    Status problem = summary.status();
    if (summary.ok()) problem = summary->divergence.ok() ? summary->conflict : summary->divergence;
    if (problem.ok()) problem = summary->warning;
    if (!problem.ok() && !iceberg::IsExpectedOf(record, problem)) {
      environment.Warn(std::string(problem.With("table", record.name).message()));
    }
    if (summary.ok() && summary->rebuild_may_help) {
      environment.Warn("a table of an earlier release has many parse errors; \"lakestream table rebuild " +
                       record.name +
                       "\" may give it columns that hold their values, but undoes other engines' changes to values");
    }
    if (summary.ok() && !summary->overflow_columns.empty()) {
      environment.Warn(std::string(OverflowWarning(summary->overflow_columns).With("table", record.name).message()) +
                       "; if maps have used up its columns, \"lakestream table rebuild " + record.name +
                       "\" frees them, but undoes other engines' changes to values");
    }
    JsonValue description = DescribeTable(record, summary);
    if (options.json) description.Add("overflow_columns", DescribeOverflow(summary));
    list.Append(std::move(description));
  }
  if (options.json) {
    environment.out().Write(DumpJson(list) + "\n");
  } else if (!records.empty()) {
    environment.out().Write(TreeText(JsonValue::Object().Add("tables", std::move(list))));
  } else if (!environment.quiet()) {
    PrintNote("no tables; a gateway creates one for each topic with the config lakestream.table");
  }
  return OkStatus();
}

Status DropNamedTable(Environment& environment, const TableNameOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.Open(false));
  MetadataStore& meta = deployment->metadata();
  LS_ASSIGN(const iceberg::TableRecord record, Wait(iceberg::FindTableRecord(meta, OpContext(), options.name)));
  iceberg::TopicTables tables(environment.runtime(), deployment->options());
  LS_TRY(iceberg::DropTable(tables, environment.catalog(), meta, record));
  environment.NoteChanged("the table was dropped");
  environment.out().Write("dropped table " + record.name + "\n");
  return OkStatus();
}

Status ResumeNamedTable(Environment& environment, const TableNameOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.Open(false));
  MetadataStore& meta = deployment->metadata();
  LS_ASSIGN(const iceberg::TableRecord record, Wait(iceberg::FindTableRecord(meta, OpContext(), options.name)));
  LS_TRY(iceberg::ResumeTable(meta, record));
  environment.NoteChanged("the table was resumed");
  environment.out().Write("resumed table " + record.name + "\n");
  return OkStatus();
}

int RunTableResume(Environment& environment, const TableNameOptions& options) {
  return Ended(ResumeNamedTable(environment, options));
}

Status RebuildNamedTable(Environment& environment, const TableRebuildOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.Open(false));
  MetadataStore& meta = deployment->metadata();
  LS_ASSIGN(const iceberg::TableRecord record, Wait(iceberg::FindTableRecord(meta, OpContext(), options.name)));
  iceberg::TopicTables tables(environment.runtime(), deployment->options());
  LS_ASSIGN(const iceberg::RebuildTotals totals,
            iceberg::RebuildTopicTable(environment.runtime(), tables, environment.catalog(), meta, record));
  environment.NoteChanged("the table was rebuilt");
  JsonValue json = JsonValue::Object();
  json.Add("table", JsonValue::String(record.name))
      .Add("rows", JsonValue::Int(totals.rows))
      .Add("from_topic", JsonValue::Int(totals.from_topic))
      .Add("parse_errors", JsonValue::Int(totals.parse_errors));
  environment.out().Write(options.json ? DumpJson(json) + "\n" : TreeText(json));
  return OkStatus();
}

int RunTableRebuild(Environment& environment, const TableRebuildOptions& options) {
  return Ended(RebuildNamedTable(environment, options));
}

int RunTableList(Environment& environment, const TableListOptions& options) {
  return Ended(PrintTables(environment, options));
}

int RunTableDrop(Environment& environment, const TableNameOptions& options) {
  return Ended(DropNamedTable(environment, options));
}

}  // namespace

void DefineTable(Command& root) {
  Command& table = root.Subcommand("table", "List, rebuild, resume or drop the Iceberg tables of topics");
  table.Examples("  lakestream stream set orders lakestream.table=json\n  lakestream table list\n");

  Command& list = table.Subcommand("list", "List tables with their rows, lag and location");
  list.Details("The lag and the missing records are counted in offsets, so they include aborted records and gaps.");
  list.Examples("  lakestream table list\n");
  list.Flag("--json", &list.Runs(RunTableList).json, "Print a JSON array");
  list.CommonFlags();

  Command& rebuild = table.Subcommand("rebuild", "Rewrite a table with newly chosen columns and types");
  rebuild.Details(
      "Decodes the topic's records again. Rows whose records have expired are converted from the table. The table "
      "stays readable, and gets no new rows meanwhile. Nothing changes until the new files have been read back.");
  rebuild.Examples("  lakestream table rebuild orders\n");
  TableRebuildOptions& rebuilding = rebuild.Runs(RunTableRebuild);
  rebuild.Text("NAME", &rebuilding.name, "The name shown by \"table list\"").Required();
  rebuild.Flag("--json", &rebuilding.json, "Print a JSON object");
  rebuild.CommonFlags();

  Command& resume = table.Subcommand("resume", "Let a stopped upsert table continue, with outdated rows");
  resume.Details(
      "A key whose update or tombstone the table has missed keeps its old row until its next record. A key that has "
      "changed its partition or its schema keeps a row for each. \"table list\" says how to avoid that.");
  resume.Examples("  lakestream table resume customers\n");
  resume.Text("NAME", &resume.Runs(RunTableResume).name, "The name shown by \"table list\"").Required();
  resume.CommonFlags();

  Command& drop = table.Subcommand("drop", "Permanently delete a table and its files");
  drop.Details(
      "The topic must be deleted, or have lakestream.table=none. An outside catalog is asked first, and if it "
      "refuses, nothing is deleted. If the drop is incomplete, exits with status 3; run it again.");
  drop.Examples("  lakestream table drop orders\n");
  drop.Text("NAME", &drop.Runs(RunTableDrop).name, "The name shown by \"table list\"").Required();
  drop.CommonFlags();
}

}  // namespace lakestream
