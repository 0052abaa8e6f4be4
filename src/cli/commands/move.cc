#include "log/backup/move.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "api/location.h"
#include "base/try.h"
#include "cli/command.h"
#include "cli/counted.h"
#include "cli/environment.h"
#include "cli/exit_code.h"
#include "format/json.h"
#include "iceberg/admin/table_admin.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

struct MoveOptions {
  std::string from;
  std::string to;
  bool json = false;
};

Status MoveObjects(Environment& environment, const MoveOptions& options) {
  LS_ASSIGN(const DeploymentOptions source, LocateDeployment(options.from));
  LS_ASSIGN(const DeploymentOptions target, LocateDeployment(options.to));
  iceberg::TableMove tables(environment.runtime(), source, target);
  const MoveHook copy_tables = [&tables](MetadataStore& meta) { return tables.Copy(meta); };
  LS_ASSIGN(const MoveReport report,
            Wait(MoveDeployment(environment.runtime(), OpContext(), source, target, copy_tables)));
  environment.NoteChanged("the deployment was moved");
  LS_TRY(tables.Finish());
  if (tables.left() > 0) environment.Warn(Counted(tables.left(), "table") + " outside the default root did not move");
  if (options.json) {
    JsonValue json = JsonValue::Object();
    json.Add("objects", JsonValue::Int(report.objects)).Add("bytes", JsonValue::Int(report.bytes));
    if (tables.moved() > 0) json.Add("tables", JsonValue::Int(tables.moved()));
    environment.out().Write(DumpJson(json) + "\n");
  } else {
    if (tables.moved() > 0) environment.out().Write("copied " + Counted(tables.moved(), "table") + "\n");
    environment.out().Write(fmt::format("copied {} ({}); use --deployment {} from now on\n",
                                        Counted(report.objects, "object"), Counted(report.bytes, "byte"), options.to));
  }
  if (!environment.quiet()) PrintNote("the old objects were kept; take a new backup before you delete them");
  return OkStatus();
}

int RunMove(Environment& environment, const MoveOptions& options) { return Ended(MoveObjects(environment, options)); }

}  // namespace

void DefineMove(Command& root) {
  Command& command = root.Subcommand("move", "Move a deployment's objects, for example to a bucket");
  command.Details(
      "Copies and verifies the objects, then switches the deployment to the new roots. The metadata stays in place.\n"
      "Writers may run during the copy but must stop before the switch. Run it again to resume.");
  command.Examples("  lakestream move data --to s3.toml\n");
  MoveOptions& options = command.Runs(RunMove);
  command.Text("DIR", &options.from, "The deployment's folder or current configuration").Required();
  command.Text("--to", &options.to, "A configuration with the same metadata URL and the new roots")
      .Required()
      .Value("FILE");
  command.Flag("--json", &options.json, "Print one JSON object");
  command.LoggingFlags();
}

}  // namespace lakestream
