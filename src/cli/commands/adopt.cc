#include <optional>
#include <string>

#include "base/try.h"
#include "cli/command.h"
#include "cli/environment.h"
#include "cli/json_log.h"
#include "format/json.h"
#include "log/deployment/adoption.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

struct AdoptOptions {
  std::optional<bool> maintenance;
  bool json = false;
};

Status Adopt(Environment& environment, const AdoptOptions& options) {
  LS_ASSIGN(const DeploymentOptions located, environment.Locate());
  LS_ASSIGN(const AdoptionReport report,
            Wait(AdoptDeployment(environment.runtime(), OpContext(), located, options.maintenance)));
  if (report.newly_adopted || report.maintenance_changed) environment.NoteChanged();
  const DeploymentRecord& record = report.record;
  if (options.json) {
    JsonValue json = JsonValue::Object();
    json.Add("deployment_id", JsonValue::String(record.deployment_id))
        .Add("newly_adopted", JsonValue::Bool(report.newly_adopted))
        .Add("maintenance", JsonValue::Bool(record.maintenance));
    environment.out().Write(DumpJson(json) + "\n");
  } else {
    environment.out().Write(std::string(report.newly_adopted ? "adopted" : "already adopted") + "; maintenance is " +
                            (record.maintenance ? "on\n" : "off\n"));
  }
  if (report.maintenance_changed && !environment.quiet()) {
    PrintNote("restart running Lakestream processes to apply the change");
  }
  if (report.maintenance_changed && !record.maintenance) {
    PrintDiagnostic(
        LogLevel::kWarning,
        "warning: do not start Ursa's compaction service again; it can lose records that Lakestream has repacked");
  }
  return OkStatus();
}

int RunAdopt(Environment& environment, const AdoptOptions& options) { return Ended(Adopt(environment, options)); }

}  // namespace

void DefineAdopt(Command& root) {
  Command& command = root.Subcommand("adopt", "Enable writing to a deployment that Ursa created");
  command.Details(
      "Checks that the configured stores belong together, then writes a deployment record and an owner marker in each "
      "root. Ursa can keep running. Lakestream compacts, trims and deletes nothing until you turn maintenance on.");
  command.Examples(
      "  lakestream adopt --deployment ursa.toml\n"
      "  lakestream adopt --deployment ursa.toml --maintenance on\n");
  AdoptOptions& options = command.Runs(RunAdopt);
  command.Choice("--maintenance", &options.maintenance, Choices<bool>{{"on", true}, {"off", false}},
                 "Allow compaction, trimming and deletion; stop Ursa's compaction service for good first");
  command.Flag("--json", &options.json, "Print one JSON object");
  command.CommonFlags();
}

}  // namespace lakestream
