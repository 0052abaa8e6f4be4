#include "cli/commands/gc.h"

#include <fmt/format.h>

#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "base/half_done.h"
#include "base/try.h"
#include "cli/append_report.h"
#include "cli/command.h"
#include "cli/command_thread.h"
#include "cli/counted.h"
#include "cli/exit_code.h"
#include "cli/tree_text.h"
#include "format/json.h"
#include "log/gc/collector.h"
#include "log/upkeep/job_loop.h"
#include "log/upkeep/upkeep.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

JsonValue TimeJson(WallTime time) { return JsonValue::Int(ToMillis(time)); }
std::string TimeText(WallTime time) { return UtcText(ToMillis(time)); }

JsonValue NamesJson(const std::vector<std::string>& names) {
  JsonValue json = JsonValue::Array();
  for (const std::string& name : names) json.Append(JsonValue::String(name));
  return json;
}

std::string NameList(const std::vector<std::string>& names) {
  std::string text;
  for (const std::string& name : names) text += (text.empty() ? "" : ", ") + name;
  return text;
}

JsonValue CountJson(const CollectedRoot::Count& count) {
  JsonValue json = JsonValue::Object();
  json.Add("objects", JsonValue::Int(count.objects)).Add("bytes", JsonValue::Int(count.bytes));
  return json;
}

JsonValue RootJson(const CollectedRoot& root) {
  JsonValue json = JsonValue::Object();
  json.Add("all", CountJson(root.all))
      .Add("named", CountJson(root.named))
      .Add("young", CountJson(root.young))
      .Add("waiting", CountJson(root.waiting))
      .Add("garbage", CountJson(root.garbage))
      .Add("deleted", CountJson(root.deleted))
      .Add("foreign", CountJson(root.foreign))
      .Add("leftovers", CountJson(root.leftovers));
  return json;
}

JsonValue ReportJson(const CollectionReport& report) {
  JsonValue json = JsonValue::Object();
  json.Add("pass", JsonValue::Int(report.pass))
      .Add("started_ms", TimeJson(report.started))
      .Add("wal", RootJson(report.wal))
      .Add("compacted", RootJson(report.compacted))
      .Add("index_records", JsonValue::Int(report.index_records))
      .Add("compaction_records", JsonValue::Int(report.compaction_records))
      .Add("dropped_logs", JsonValue::Int(report.dropped_logs))
      .Add("late_logs", JsonValue::Int(report.sweep.late_logs))
      .Add("holds", NamesJson(report.holds))
      .Add("overtaken", JsonValue::Bool(report.overtaken))
      .Add("waiting_anew", JsonValue::Bool(report.waiting_anew));
  if (!report.running_backup.empty()) json.Add("running_backup", JsonValue::String(report.running_backup));
  if (report.next) json.Add("next_ms", TimeJson(*report.next));
  return json;
}

CollectedRoot::Count Sum(const CollectionReport& report, CollectedRoot::Count CollectedRoot::*count) {
  CollectedRoot::Count sum = report.wal.*count;
  sum.objects += (report.compacted.*count).objects;
  sum.bytes += (report.compacted.*count).bytes;
  return sum;
}

std::string CountText(const CollectedRoot::Count& count) {
  return fmt::format("{} ({})", count.objects, ShortBytes(count.bytes));
}

std::string ReportText(const CollectionReport& report, bool dry_run) {
  const CollectedRoot::Count all = Sum(report, &CollectedRoot::all);
  std::string text = fmt::format("{} ({}): {} referenced, {} recent, {} awaiting deletion, {} {}, {} foreign\n",
                                 Counted(all.objects, "object"),
                                 ShortBytes(all.bytes), Sum(report, &CollectedRoot::named).objects,
                                 Sum(report, &CollectedRoot::young).objects,
                                 CountText(Sum(report, &CollectedRoot::waiting)),
                                 CountText(Sum(report, dry_run ? &CollectedRoot::garbage : &CollectedRoot::deleted)),
                                 dry_run ? "to be deleted" : "deleted", Sum(report, &CollectedRoot::foreign).objects);
  if (!report.holds.empty()) text += "nothing is deleted while there are holds: " + NameList(report.holds) + "\n";
  if (!report.running_backup.empty()) text += "nothing was deleted, as a backup is still running: " + report.running_backup + "\n";
  const CollectedRoot::Count leftovers = Sum(report, &CollectedRoot::leftovers);
  if (leftovers.objects > 0) text += "removed incomplete uploads: " + CountText(leftovers) + "\n";
  if (report.overtaken) text += "another collector finished a pass first; this one deleted nothing\n";
  if (report.waiting_anew) text += "the results of earlier passes are lost; all waits start again\n";
  if (report.next) text += "the next object can be deleted after " + TimeText(*report.next) + "\n";
  return text;
}

JsonValue ObjectJson(const CollectedObject& object) {
  JsonValue json = JsonValue::Object();
  json.Add("object", JsonValue::String(object.object))
      .Add("bytes", JsonValue::Int(object.bytes))
      .Add("unnamed_since_ms", TimeJson(object.since))
      .Add("outcome", JsonValue::String(CollectedOutcomeName(object.outcome)));
  return json;
}

JsonValue OutlookJson(const ObjectOutlook& outlook) {
  JsonValue json = JsonValue::Object();
  json.Add("object", JsonValue::String(outlook.object)).Add("exists", JsonValue::Bool(outlook.exists));
  if (!outlook.exists) return json;
  json.Add("bytes", JsonValue::Int(outlook.bytes))
      .Add("modified_ms", TimeJson(outlook.modified))
      .Add("verdict", JsonValue::String(model::ObjectVerdictName(outlook.verdict)));
  if (!outlook.named_by.empty()) json.Add("named_by", JsonValue::String(outlook.named_by));
  if (outlook.since) json.Add("unnamed_since_ms", TimeJson(*outlook.since));
  if (outlook.not_before) json.Add("not_before_ms", TimeJson(*outlook.not_before));
  json.Add("holds", NamesJson(outlook.holds));
  return json;
}

std::string OutlookText(const ObjectOutlook& outlook) {
  if (!outlook.exists) return "there is no such object\n";
  std::string text = fmt::format("{} of {}, written {}: ", ShortBytes(outlook.bytes), outlook.object,
                                 TimeText(outlook.modified));
  const std::string not_before = outlook.not_before ? TimeText(*outlook.not_before) : "";
  switch (outlook.verdict) {
    case model::ObjectVerdict::kForeign:
      return text + "foreign, its name is not one of Lakestream's; it is never deleted\n";
    case model::ObjectVerdict::kNamed:
      return text + "referenced by " + outlook.named_by + "\n";
    case model::ObjectVerdict::kYoung:
      text += "recent and unreferenced; if it stays unreferenced, it can be deleted after " + not_before + "\n";
      break;
    case model::ObjectVerdict::kCandidate:
      text += outlook.since ? "unreferenced since " + TimeText(*outlook.since) : "unreferenced";
      text += "; it can be deleted after " + not_before + "\n";
      break;
    case model::ObjectVerdict::kGarbage:
      text += "garbage; the next pass deletes it\n";
      break;
  }
  if (!outlook.holds.empty()) text += "held: " + NameList(outlook.holds) + "\n";
  return text;
}

/// One run of the command.
class GcRun {
 public:
  GcRun(Environment& environment, Collector& collector, const GcCommandOptions& options, Duration grace)
      : environment_(environment), collector_(collector), options_(options), grace_(grace), thread_(environment) {}

  Result<int> Run() {
    const Status status = thread_.Run(options_.watch ? Watch() : Once());
    environment_.out().Flush();
    if (thread_.signal() != 0) return kExitSignalBase + thread_.signal();
    LS_TRY(status);
    return code_;
  }

 private:
  Task<Status> Once() {
    Task<Result<CollectionReport>> pass = Collect(thread_.context());
    LS_CO_ASSIGN(const CollectionReport report, co_await pass);
    code_ = ExitCodeForPart(report.sweep_status.code());
    co_return HalfDone(report.deletion_status);
  }

  Task<Status> Watch() {
    model::JobPace pace;
    pace.every = UsualCollectionPause(grace_);
    JobLoop loop(environment_.runtime(), "collection", pace, [this](OpContext context) { return Pass(context); });
    Task<Status> run = loop.Run(thread_.context());
    co_return co_await run;
  }

  Task<Result<model::PassEnd>> Pass(OpContext context) {
    Task<Result<std::optional<CollectionReport>>> pass = collector_.PassIfDue(std::move(context), Observer());
    LS_CO_ASSIGN(const std::optional<CollectionReport> report, co_await pass);
    if (!report) co_return model::PassEnd::kDone;
    thread_.Do([this, report] { Tell(*report); });
    LS_CO_TRY(report->deletion_status);
    co_return model::PassEnd::kDone;
  }

  CollectionObserver Observer() {
    return [this](const CollectedObject& object) {
      // What has not happened is not told: a reader would take it for done.
      if (object.outcome != CollectedOutcome::kDeleting) thread_.Do([this, object] { Tell(object); });
    };
  }

  Task<Result<CollectionReport>> Collect(OpContext context) {
    const CollectionObserver observer = Observer();
    Task<Result<CollectionReport>> pass = options_.dry_run ? collector_.DryRun(std::move(context), observer)
                                                           : collector_.Pass(std::move(context), observer);
    LS_CO_ASSIGN(const CollectionReport report, co_await pass);
    thread_.Do([this, report] { Tell(report); });
    co_return report;
  }

  void Tell(const CollectedObject& object) {
    if (object.outcome == CollectedOutcome::kDeleted) environment_.NoteChanged("objects were deleted");
    if (options_.json) {
      environment_.out().Write(DumpJson(ObjectJson(object)) + "\n");
    } else if (options_.dry_run) {
      environment_.out().Write(fmt::format("would delete {}, {}, unreferenced since {}\n", object.object,
                                           ShortBytes(object.bytes), TimeText(object.since)));
    }
  }

  void Tell(const CollectionReport& report) {
    if (!options_.dry_run && Sum(report, &CollectedRoot::leftovers).objects + report.sweep.partitions > 0) {
      environment_.NoteChanged("objects were deleted");
    }
    if (!report.sweep_status.ok()) PrintError(report.sweep_status);
    if (options_.json) {
      environment_.out().Write(DumpJson(ReportJson(report)) + "\n");
    } else if (!options_.watch || Sum(report, &CollectedRoot::deleted).objects > 0) {
      environment_.out().Write(ReportText(report, options_.dry_run));
    }
  }

  Environment& environment_;
  Collector& collector_;
  const GcCommandOptions& options_;
  const Duration grace_;
  int code_ = kExitOk;
  CommandThread thread_;
};

Result<int> Explain(Environment& environment, Collector& collector, const GcCommandOptions& options) {
  LS_ASSIGN(const ObjectOutlook outlook, Wait(collector.Explain(OpContext(), options.explain)));
  environment.out().Write(options.json ? DumpJson(OutlookJson(outlook)) + "\n" : OutlookText(outlook));
  return outlook.exists ? kExitOk : kExitNotFound;
}

Result<int> Collect(Environment& environment, const GcCommandOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.Open(false));
  CollectorOptions collecting = deployment->DefaultCollectorOptions();
  if (!options.watch) collecting.backup_wait = std::chrono::minutes(1);
  const std::unique_ptr<Collector> collector = deployment->MakeCollector(collecting);
  if (!options.explain.empty()) return Explain(environment, *collector, options);
  if (!options.dry_run) LS_TRY(deployment->CheckMaintenanceAllowed());
  if (!options.dry_run) environment.PackLeftovers(*deployment);
  LS_ASSIGN(const CollectorOptions current, Wait(collector->CurrentOptions(OpContext())));
  GcRun run(environment, *collector, options, current.grace);
  return run.Run();
}

}  // namespace

int RunGc(Environment& environment, const GcCommandOptions& options) {
  const Result<int> code = Collect(environment, options);
  if (code.ok()) return *code;
  environment.out().Flush();
  PrintError(code.status());
  return ExitCodeFor(code.status().code());
}

void DefineGc(Command& root) {
  Command& command = root.Subcommand("gc", "Delete unreferenced objects");
  command.Details(
      "One pass marks the unreferenced objects that are older than the grace period. A later pass deletes them after a "
      "further wait. \"lakestream grace\" prints both times.");
  command.Examples("  lakestream gc --watch\n  lakestream gc --explain wal/2026/11/30/14/0022-...\n");
  GcCommandOptions& options = command.Runs(RunGc);
  command.Flag("--dry-run", &options.dry_run, "Print what would be deleted and change nothing");
  command.Text("--explain", &options.explain, "Print why an object is kept; give its key after wal/ or compacted/")
      .Value("OBJECT");
  command.Flag("--watch", &options.watch, "Repeat until SIGINT or SIGTERM");
  command.Flag("--json", &options.json, "Print one JSON object per line");
  command.CommonFlags();
  command.Check([&] {
    if ((options.dry_run ? 1 : 0) + (options.watch ? 1 : 0) + (options.explain.empty() ? 0 : 1) > 1) {
      return InvalidArgument("use only one of --dry-run, --explain and --watch");
    }
    return OkStatus();
  });
}

}  // namespace lakestream
