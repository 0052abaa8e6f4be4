#include "log/backup/migrate.h"

#include <fmt/format.h>

#include <string>

#include "api/location.h"
#include "base/bucket_service.h"
#include "base/try.h"
#include "cli/command.h"
#include "cli/counted.h"
#include "cli/environment.h"
#include "cli/exit_code.h"
#include "format/json.h"
#include "iceberg/admin/table_admin.h"
#include "log/backup/move.h"
#include "log/deployment/journal_factory.h"
#include "runtime/wait.h"

namespace lakestream {
namespace {

struct MigrateOptions {
  std::string from;
  std::string to;
  bool json = false;
};

/// Moves the objects to the roots of `target`, unless they are there, and returns the options that name them there.
Result<DeploymentOptions> MoveRootsToBucket(Environment& environment, const DeploymentOptions& source,
                                            const DeploymentOptions& target) {
  Runtime& runtime = environment.runtime();
  DeploymentOptions moved = target;
  moved.metadata_url = source.metadata_url;
  moved.read_only = source.read_only;
  DeploymentOptions inspecting = moved;
  inspecting.read_only = true;
  inspecting.check_metadata = false;  // an interrupted migration has fenced it
  const Result<std::unique_ptr<Deployment>> there = Wait(Deployment::Open(runtime, inspecting));
  if (there.ok()) {
    LS_TRY(Wait((*there)->Stop(OpContext())));
    return moved;
  }
  LS_ASSIGN(const JournalInspection journal, Wait(InspectJournal(runtime, target)));
  if (journal.state != JournalState::kVacant)
    return AlreadyExists("the bucket holds other metadata; choose another prefix");
  LS_TRY(Wait(PrepareBucketImport(runtime, target)));
  iceberg::TableMove tables(runtime, source, moved);
  const MoveHook copy_tables = [&tables](MetadataStore& meta) { return tables.Copy(meta); };
  LS_ASSIGN(const MoveReport report, Wait(MoveDeployment(runtime, OpContext(), source, moved, copy_tables)));
  environment.NoteChanged("the objects were moved; run the migration again to finish");
  LS_TRY(tables.Finish());
  if (tables.left() > 0) environment.Warn(Counted(tables.left(), "table") + " outside the default root did not move");
  if (!environment.quiet()) PrintNote("copied " + Counted(report.objects, "object") + "; the old ones were kept");
  return moved;
}

Status MigrateMetadata(Environment& environment, const MigrateOptions& options) {
  LS_ASSIGN(DeploymentOptions source, LocateDeployment(options.from));
  LS_ASSIGN(const DeploymentOptions target, LocateDeployment(options.to));
  if (source.metadata_url.starts_with("lmdb:") && IsBucketUrl(target.metadata_url)) {
    LS_ASSIGN(source, MoveRootsToBucket(environment, source, target));
  }
  LS_ASSIGN(const MigrationReport report, Wait(MigrateDeployment(environment.runtime(), OpContext(), source, target)));
  environment.NoteChanged("the metadata was migrated");
  if (options.json) {
    JsonValue json = JsonValue::Object();
    json.Add("records", JsonValue::Int(report.records));
    environment.out().Write(DumpJson(json) + "\n");
  } else {
    const std::string done = report.records == 0 ? "already migrated" : "copied " + Counted(report.records, "record");
    environment.out().Write(fmt::format("{}; use --deployment {} from now on\n", done, options.to));
  }
  if (!environment.quiet()) PrintNote("the old metadata is fenced; take a new backup before you delete it");
  return OkStatus();
}

int RunMigrate(Environment& environment, const MigrateOptions& options) {
  return Ended(MigrateMetadata(environment, options));
}

}  // namespace

void DefineMigrate(Command& root) {
  Command& command = root.Subcommand("migrate", "Move a deployment's metadata to a bucket or to PostgreSQL");
  command.Details(
      "Offsets, append times, groups and users are unchanged. Stop all writers first.\n"
      "A migration to a bucket copies the objects too; one to PostgreSQL leaves them in place.\n"
      "The old metadata can no longer be used afterwards. Run it again to resume.");
  command.Examples(
      "  lakestream migrate data --to s3://bucket/prefix\n"
      "  lakestream migrate s3.toml --to postgres.toml\n");
  MigrateOptions& options = command.Runs(RunMigrate);
  command.Text("DIR", &options.from, "The deployment's folder, bucket URL or current configuration").Required();
  command
      .Text("--to", &options.to, "A bucket URL, or a configuration with the same roots and a postgres:// metadata URL")
      .Required()
      .Value("FILE");
  command.Flag("--json", &options.json, "Print one JSON object");
  command.LoggingFlags();
}

}  // namespace lakestream
