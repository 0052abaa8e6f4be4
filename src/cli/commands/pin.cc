#include <fmt/format.h>

#include <string>
#include <vector>

#include "base/try.h"
#include "cli/command.h"
#include "cli/environment.h"
#include "cli/exit_code.h"
#include "cli/usage_report.h"
#include "log/holds/pins.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

struct PinListOptions {
  bool json = false;
};

struct PinReleaseOptions {
  std::string name;
  bool all = false;
};

Status PrintPins(Environment& environment, const PinListOptions& options) {
  LS_ASSIGN(Deployment * deployment, environment.OpenToRead());
  LS_ASSIGN(const std::vector<BackupPin> pins, Wait(ListPins(deployment->metadata(), OpContext())));
  if (options.json) {
    environment.out().Write(DumpJson(PinsJson(pins)) + "\n");
    return OkStatus();
  }
  if (pins.empty() && !environment.quiet()) PrintNote("no pins");
  for (const BackupPin& pin : pins) environment.out().Write(PinText(pin) + "\n");
  return OkStatus();
}

Status ReleasePins(Environment& environment, const PinReleaseOptions& options) {
  if (options.name.empty() != options.all) return InvalidArgument("give either a pin's name or --all");
  LS_ASSIGN(Deployment * deployment, environment.Open(false));
  std::vector<std::string> names;
  if (options.all) {
    LS_ASSIGN(const std::vector<BackupPin> pins, Wait(ListPins(deployment->metadata(), OpContext())));
    for (const BackupPin& pin : pins) names.push_back(pin.name);
  } else {
    names.push_back(options.name);
  }
  for (const std::string& name : names) {
    const Status released = Wait(ReleasePin(deployment->metadata(), OpContext(), name));
    if (options.all && released.code() == StatusCode::kNotFound) continue;
    LS_TRY(released);
    environment.NoteChanged("a pin was released");
    environment.out().Write(fmt::format("released: {}\n", name));
  }
  return OkStatus();
}

int RunPinList(Environment& environment, const PinListOptions& options) {
  return Ended(PrintPins(environment, options));
}

int RunPinRelease(Environment& environment, const PinReleaseOptions& options) {
  return Ended(ReleasePins(environment, options));
}

}  // namespace

void DefinePin(Command& root) {
  Command& pin = root.Subcommand("pin", "List or release the objects that backups keep");
  pin.Examples("  lakestream pin list\n");

  Command& list = pin.Subcommand("list", "List the pins of backups");
  list.Examples("  lakestream pin list\n");
  list.Flag("--json", &list.Runs(RunPinList).json, "Print a JSON array");
  list.CommonFlags();

  Command& release = pin.Subcommand("release", "Release a pin before it expires");
  release.Details("Garbage collection then deletes what only this backup needed, which makes the backup unusable.");
  release.Examples("  lakestream pin release backup-3f2b8f5e1c2d\n  lakestream pin release --all\n");
  PinReleaseOptions& options = release.Runs(RunPinRelease);
  release.Text("NAME", &options.name, "The name shown by \"pin list\"");
  release.Flag("--all", &options.all, "Release every pin");
  release.CommonFlags();
}

}  // namespace lakestream
