#include "cli/commands/fsck.h"

#include <fmt/format.h>

#include <string>

#include "base/bucket_service.h"
#include "base/try.h"
#include "cli/command.h"
#include "cli/counted.h"
#include "cli/exit_code.h"
#include "cli/progress.h"
#include "format/deployment_record.h"
#include "format/json.h"
#include "iceberg/admin/table_admin.h"
#include "log/deployment/journal_factory.h"
#include "log/deployment/oxia_connection.h"
#include "log/deployment/store_url.h"
#include "log/fsck/fsck.h"
#include "log/staging/staged_packs.h"
#include "log/writer/wal_name.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

/// Writes findings as they come, so that any number of them needs no memory.
class Report {
 public:
  Report(Output& out, bool json) : out_(out), json_(json) {
    if (json_) out_.Write("{\"findings\":[");
  }

  void Add(const Finding& finding) {
    if (json_) {
      out_.Write((any() ? ",\n" : "\n") + DumpJson(FindingJson(finding)));
    } else {
      out_.Write((IsDamage(finding.kind) ? "damage: " : "note: ") + FindingText(finding) + "\n");
    }
    ++(IsDamage(finding.kind) ? damage_ : notes_);
  }

  /// Of a check that came to its end.
  void End(const FsckTotals& totals) {
    if (json_) {
      JsonValue json = JsonValue::Object();
      const auto add = [&json](std::string_view name, std::uint64_t value) {
        json.Add(name, JsonValue::Int(static_cast<std::int64_t>(value)));
      };
      add("damage", damage_);
      add("notes", notes_);
      add("records", totals.records);
      add("index_records", totals.index_records);
      add("logs", totals.logs);
      add("objects", totals.objects);
      add("sections", totals.sections);
      add("compacted_objects", totals.compacted_objects);
      add("bytes_read", totals.bytes_read);
      // The members go on where the list of findings ends.
      out_.Write((any() ? "\n]," : "],") + DumpJson(json).substr(1) + "\n");
      return;
    }
    out_.Write(fmt::format("{} ({} of {}) and {} with {}", Counted(totals.records, "record"),
                           Counted(totals.index_records, "index record"), Counted(totals.logs, "log"),
                           Counted(totals.objects, "object"), Counted(totals.sections, "section")));
    if (totals.compacted_objects > 0) out_.Write(fmt::format(", {} compacted", totals.compacted_objects));
    out_.Write(": ");
    out_.Write(damage_ == 0 ? std::string("nothing is damaged") : fmt::format("damaged in {}", Counted(damage_, "place")));
    out_.Write(notes_ == 0 ? std::string("\n") : fmt::format("; {}\n", Counted(notes_, "note")));
  }

  /// Of one that did not.
  void Abandon(const Status& why) {
    if (!json_) return;
    JsonValue json = JsonValue::Object();
    json.Add("error", JsonValue::String(why.message()));
    out_.Write((any() ? "\n]," : "],") + DumpJson(json).substr(1) + "\n");
  }

  std::uint64_t damage() const { return damage_; }

 private:
  bool any() const { return damage_ + notes_ > 0; }

  Output& out_;
  const bool json_;
  std::uint64_t damage_ = 0;
  std::uint64_t notes_ = 0;
};

/// The deployment's own connection hides orphans, so this opens another.
Status CheckOrphans(Environment& environment, bool remove, Report& report) {
  LS_ASSIGN(const DeploymentOptions configured, environment.Locate());
  LS_ASSIGN(const StoreUrl url, StoreUrl::Parse(configured.metadata_url));
  if (url.kind != StoreUrl::Kind::kOxia) return OkStatus();
  Runtime& runtime = environment.runtime();
  const MonotonicTime deadline = runtime.Now() + configured.oxia.connect_timeout;
  LS_ASSIGN(const auto store, Wait(OpenOxia(runtime, configured.metadata_url, configured.oxia, deadline)));
  if (remove) {
    const std::string key(kDeploymentKey);
    LS_ASSIGN(const ReadAnswer adopted, Wait(store->Get(OpContext(), Partition::OfKey(key), key)));
    if (configured.read_only || !adopted) {
      return PermissionDenied("cannot remove orphans from a deployment that is read-only or has not been adopted");
    }
  }
  const OrphanSink found = [&](const MetadataRecord& record) {
    Finding finding(FindingKind::kOrphanedRecord);
    finding.With("record", record.key).With("session", record.session);
    report.Add(finding.With("action", remove ? "removed" : "none"));
  };
  return Wait(store->FindOrphans(OpContext(), remove, found));
}

/// A process beside the holder reads the working copy, and would not notice.
Status CheckJournalInBucket(Environment& environment, Report& report) {
  LS_ASSIGN(const DeploymentOptions configured, environment.Locate());
  if (!IsBucketUrl(configured.metadata_url)) return OkStatus();
  const Status checked = Wait(CheckBucketMetadata(environment.runtime(), configured));
  if (checked.code() == StatusCode::kCorrupt) report.Add(Finding(FindingKind::kDamagedJournal).With("why", checked.message()));
  // Opening the deployment explains a journal that does not exist.
  return checked.code() == StatusCode::kCorrupt || checked.code() == StatusCode::kNotFound ? OkStatus() : checked;
}

Status CheckLeftovers(Environment& environment, Deployment& deployment, Report& report) {
  if (!deployment.metadata().capabilities().staging) return OkStatus();
  LS_ASSIGN(const StagedPacks staged, Wait(ListStagedPacks(deployment.metadata(), OpContext())));
  // Away from its holder a journal shows no sessions, so only its age tells that a pack was left behind.
  const bool sees_sessions = staged.owners > 0 || !IsBucketUrl(deployment.options().metadata_url);
  const WallTime recent = environment.runtime().clock.Wall() - std::chrono::seconds(10);
  for (const StagedPack& pack : staged.packs) {
    if (!pack.leftover || (!sees_sessions && TimeOfWalName(pack.name) > recent)) continue;
    Finding finding(FindingKind::kUnpackedRecords);
    report.Add(finding.With("object", pack.name).With("records", pack.records).With("bytes", pack.bytes));
  }
  return OkStatus();
}

void CheckTables(Environment& environment, Deployment& deployment, bool deep, Report& report) {
  std::string name;
  const auto add = [&](const Status& why) {
    if (why.ok()) return;
    const StatusCode code = why.code();
    const bool damage =
        code == StatusCode::kCorrupt || code == StatusCode::kNotFound || code == StatusCode::kPreconditionFailed;
    Finding finding(damage ? FindingKind::kDamagedTable : FindingKind::kUncheckedTable);
    report.Add(finding.With("table", name).With("why", why.message()));
  };
  const auto records = Wait(iceberg::ListTableRecords(deployment.metadata(), OpContext(), ""));
  if (!records.ok()) return add(records.status());
  iceberg::TopicTables tables(environment.runtime(), deployment.options());
  for (const iceberg::TableRecord& record : *records) {
    if (record.state == iceberg::TableRecord::State::kDropping) continue;
    name = record.name;
    const Result<iceberg::TableSummary> summary = iceberg::SummarizeTable(tables, environment.catalog(), record);
    if (!summary.ok() && iceberg::IsExpectedOf(record, summary.status())) continue;
    if (summary.ok()) add(summary->divergence);
    if (summary.ok() && !record.stopped.empty()) add(summary->conflict);
    add(summary.ok() ? iceberg::CheckTableFiles(tables, record, deep, add) : summary.status());
    if (!summary.ok() || summary->missing_records == 0) continue;
    report.Add(Finding(FindingKind::kTableGap).With("table", name).With("records", summary->missing_records));
  }
}

Result<FsckTotals> Check(Environment& environment, const FsckCommandOptions& options, Report& report) {
  LS_TRY(CheckJournalInBucket(environment, report));
  LS_ASSIGN(Deployment * deployment, environment.OpenUnchecked());
  const auto store_damaged = [&](const Status& why) {
    report.Add(Finding(FindingKind::kMetadataStore).With("why", why.message()));
    return FsckTotals();
  };
  // What a damaged store gives must not be relied on, so nothing else is told of it.
  const Status verified = Wait(deployment->VerifyMetadata(OpContext())).status();
  if (verified.code() == StatusCode::kCorrupt) return store_damaged(verified);
  if (!verified.ok() && verified.code() != StatusCode::kUnimplemented) return verified;
  LS_TRY(CheckOrphans(environment, options.remove_orphans, report));
  FsckOptions check;
  check.deep = options.deep;
  check.format_version = deployment->record().format_version;
  check.times = deployment->options().times;
  Progress progress(environment, /*writes_output=*/false);
  check.progress = [&](const FsckTotals& so_far) { progress.ShowCheck(so_far); };
  const auto add = [&](const Finding& finding) {
    progress.Clear();
    report.Add(finding);
    // What is on the terminal stands in the order in which it was written.
    if (progress.shown()) environment.out().Flush();
  };
  const FsckStores stores{deployment->metadata(), deployment->wal(), deployment->compacted(), deployment->homes()};
  const Result<FsckTotals> checked = Wait(CheckDeployment(environment.runtime(), stores, OpContext(), check, add));
  if (checked.status().code() == StatusCode::kCorrupt) return store_damaged(checked.status());
  progress.Clear();
  if (checked.ok()) LS_TRY(CheckLeftovers(environment, *deployment, report));
  if (checked.ok()) CheckTables(environment, *deployment, options.deep, report);
  return checked;
}

}  // namespace

int RunFsck(Environment& environment, const FsckCommandOptions& options) {
  Report report(environment.out(), options.json);
  const Result<FsckTotals> totals = Check(environment, options, report);
  if (!totals.ok()) {
    report.Abandon(totals.status());
    environment.out().Flush();
    PrintError(totals.status());
    return ExitCodeFor(totals.status().code());
  }
  report.End(*totals);
  return report.damage() == 0 ? kExitOk : kExitCorrupt;
}

void DefineFsck(Command& root) {
  Command& command = root.Subcommand("fsck", "Check a deployment for corruption");
  command.Details(
      "Checks the metadata records against each other and against the objects, and prints a line per finding. Exits "
      "with status 5 if anything is corrupt.");
  command.Examples("  lakestream fsck --deep\n");
  FsckCommandOptions& options = command.Runs(RunFsck);
  command.Flag("--deep", &options.deep, "Also read and verify every byte of every object");
  command.Flag("--remove-orphans", &options.remove_orphans, "Delete ephemeral records that outlived their Oxia sessions");
  command.Flag("--json", &options.json, "Print one JSON object");
  command.CommonFlags();
}

}  // namespace lakestream
