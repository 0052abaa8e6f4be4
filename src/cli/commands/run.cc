#include "cli/commands/run.h"

#include <fmt/format.h>

#include "base/logging.h"
#include "base/try.h"
#include "cli/command.h"
#include "cli/command_thread.h"
#include "cli/exit_code.h"
#include "cli/service_manager.h"
#include "topic/cleaning/key_cleaner.h"

namespace lakestream {
namespace {

Status KeepUp(Environment& environment, const UpkeepOptions& options) {
  IgnoreHangUpUnlessOnTerminal();
  LS_ASSIGN(Deployment * deployment, environment.Open(false));
  LS_TRY(deployment->CheckMaintenanceAllowed());
  Upkeep upkeep(environment.runtime(), *deployment, options, MakeKeyCleaner(environment.runtime(), *deployment));
  CommandThread thread(environment);
  LogMessage(LogLevel::kInfo, fmt::format("maintenance started compact_every={} retain_every={} gc_every={}",
                                   FormatDuration(options.compact_every), FormatDuration(options.retain_every),
                                   options.collect_every ? FormatDuration(*options.collect_every) : "auto"));
  LS_TRY(environment.ServeMetrics(*deployment, &upkeep));
  NotifyStarted("running maintenance");
  const Status status = thread.Run(upkeep.Run(thread.context()));
  environment.EndMetrics();
  LS_TRY(status);
  LogMessage(LogLevel::kInfo, fmt::format("maintenance has stopped signal={}", thread.signal()));
  return OkStatus();
}

}  // namespace

int RunUpkeep(Environment& environment, const RunCommandOptions& options) {
  const Status status = KeepUp(environment, options.upkeep);
  if (status.ok()) return kExitOk;
  PrintError(status);
  return ExitCodeFor(status.code());
}

void DefineRun(Command& root) {
  Command& command = root.Subcommand("run", "Run repacking, retention and garbage collection");
  command.Details(
      "Runs until SIGINT or SIGTERM. Any number of processes may run it at once. Logs each pass that did work, and "
      "each failure.");
  command.Examples("  lakestream run /srv/lake\n  lakestream run --compact-every 1m --retain-every 10m\n");
  RunCommandOptions& options = command.Runs(RunUpkeep);
  command.DeploymentFlag("--deployment,DEPLOYMENT");
  const auto every = [&command](const char* name, auto* target, const std::string& job, const std::string& usual) {
    const auto store = [target](const std::string& text) -> Status {
      LS_ASSIGN(const Duration given, ParseDuration(text));
      if (given < std::chrono::milliseconds(1) || given > std::chrono::hours(365 * 24)) {
        return InvalidArgument("must be from 1ms to 365d");
      }
      *target = given;
      return OkStatus();
    };
    command.Custom(name, store, "Interval between " + job + " passes, with 10% jitter (default: " + usual + ")")
        .Value("DURATION");
  };
  UpkeepOptions& upkeep = options.upkeep;
  every("--compact-every", &upkeep.compact_every, "compaction", FormatDuration(upkeep.compact_every));
  every("--retain-every", &upkeep.retain_every, "retention", FormatDuration(upkeep.retain_every));
  every("--gc-every", &upkeep.collect_every, "garbage collection", "follows the grace period");
  command.MetricsFlag();
  command.LoggingFlags(LogLevel::kInfo);
}

}  // namespace lakestream
