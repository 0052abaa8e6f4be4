#include <optional>
#include <string>

#include "base/try.h"
#include "cli/command.h"
#include "cli/environment.h"
#include "cli/tree_text.h"
#include "format/json.h"
#include "log/deployment/short_grace.h"
#include "log/gc/collector.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

struct GraceOptions {
  std::optional<Duration> period;
  bool force = false;
  bool json = false;
};

void PrintGrace(Environment& environment, const Deployment& deployment, const DeploymentRecord& record, bool as_json) {
  const bool allowed = CheckShortGraceAllowed(deployment.options(), record).ok();
  const std::int64_t now_ms = ToMillis(environment.runtime().clock.Wall());
  const std::int64_t current_ms = allowed ? GraceMsAt(record, now_ms) : record.grace_ms;
  JsonValue json = JsonValue::Object();
  const Duration period = std::chrono::milliseconds(current_ms);
  const Duration wait = current_ms < record.grace_ms ? WaitOfShortGrace(period) : period;
  json.Add("grace_ms", JsonValue::Int(current_ms));
  std::string text = "the grace period is " + FormatDuration(period) +
                     " (an object is deleted once it is that old, and has then been unreferenced for " +
                     FormatDuration(wait) + ")";
  if (allowed && record.short_grace_ms && now_ms < record.short_grace_from_ms) {
    json.Add("next_grace_ms", JsonValue::Int(*record.short_grace_ms))
        .Add("next_from_ms", JsonValue::Int(record.short_grace_from_ms));
    text += "; it becomes " + FormatDuration(std::chrono::milliseconds(*record.short_grace_ms)) + " at " +
            UtcText(record.short_grace_from_ms) +
            ", when earlier backups have expired (--force applies it now, and gives up those backups)";
  } else if (const std::optional<std::string> advice = ShortGraceAdvice(deployment.options(), record)) {
    text += "; " + *advice;
  }
  environment.out().Write((as_json ? DumpJson(json) : text) + "\n");
}

Status ShowOrSetGrace(Environment& environment, const GraceOptions& options) {
  LS_ASSIGN(Deployment * deployment, options.period ? environment.Open(false) : environment.OpenToRead());
  DeploymentRecord record = deployment->record();
  if (options.period) {
    LS_ASSIGN(record, Wait(SetGrace(environment.runtime(), deployment->metadata(), OpContext(), deployment->options(),
                                    *options.period, options.force)));
    environment.NoteChanged("the grace period was changed");
  }
  PrintGrace(environment, *deployment, record, options.json);
  return OkStatus();
}

int RunGrace(Environment& environment, const GraceOptions& options) {
  return Ended(ShowOrSetGrace(environment, options));
}

}  // namespace

void DefineGrace(Command& root) {
  Command& command = root.Subcommand("grace", "Show or change the grace period of garbage collection");
  command.Details(
      "An object is deleted once it is older than the period, and has then been unreferenced for another period, or "
      "for 5 seconds if the period is a local folder's default of 30 seconds. "
      "The period can be changed with LMDB metadata and local roots. Running processes follow the change. Earlier "
      "backups rely on the original period, so a shorter one takes effect only after that has passed.");
  command.Examples("  lakestream grace\n  lakestream grace 30s\n  lakestream grace 30s --force\n");
  GraceOptions& options = command.Runs(RunGrace);
  const auto store = [&options](const std::string& text) -> Status {
    LS_ASSIGN(options.period, ParseDuration(text));
    return OkStatus();
  };
  command.Custom("PERIOD", store, "The new period, for example 30s");
  command.Flag("--force", &options.force, "Apply it now; backups by earlier releases may become unusable");
  command.Flag("--json", &options.json, "Print one JSON object");
  command.CommonFlags();
  command.Check(
      [&options] { return options.force && !options.period ? InvalidArgument("--force needs a PERIOD") : OkStatus(); });
}

}  // namespace lakestream
