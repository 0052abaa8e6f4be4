#include "log/backup/metadata_import.h"

#include <functional>
#include <utility>

#include "base/try.h"
#include "log/deployment/journal_factory.h"
#include "log/deployment/metadata_factory.h"
#include "log/deployment/store_url.h"
#include "meta/lmdb/lmdb_snapshot.h"

namespace lakestream {
namespace {

class BucketImporter final : public MetadataImporter {
 public:
  BucketImporter(Runtime& runtime, DeploymentOptions target, std::string location)
      : runtime_(runtime), target_(std::move(target)), location_(std::move(location)) {}

  Task<Status> CheckEmpty() override {
    LS_CO_ASSIGN(const JournalInspection journal, co_await InspectJournal(runtime_, target_));
    if (journal.state == JournalState::kDamaged)
      co_return journal.damage.With(
          "remedy", "run restore --latest, which keeps what is intact, or move the metadata's prefix away");
    if (journal.state != JournalState::kInUse) co_return OkStatus();
    co_return AlreadyExists("there is metadata here; move it away first").With("metadata", location_);
  }

  Task<Status> Rehearse() override { return PrepareBucketImport(runtime_, target_); }

  Task<Result<std::int64_t>> Import(std::string file, DeploymentRecord record) override {
    return ImportIntoBucket(runtime_, target_, std::move(file), std::move(record));
  }

 private:
  Runtime& runtime_;
  const DeploymentOptions target_;
  const std::string location_;
};

class PostgresImporter final : public MetadataImporter {
 public:
  PostgresImporter(Runtime& runtime, PostgresOptions options, ImportMode mode)
      : runtime_(runtime), options_(std::move(options)), mode_(mode) {}

  Task<Status> CheckEmpty() override {
    const std::function<Status()> check = [this]() -> Status {
      LS_ASSIGN(const PostgresReport server, InspectPostgres(options_, runtime_.clock));
      return CheckImport(server, ImportMode::kIntoEmpty);
    };
    return RunBlocking(runtime_, check);
  }

  Task<Status> Rehearse() override {
    const std::function<Status()> rehearse = [this] {
      return mode_ == ImportMode::kIntoEmpty ? RehearsePostgresImport(options_, runtime_.clock) : OkStatus();
    };
    return RunBlocking(runtime_, rehearse);
  }

  Task<Result<std::int64_t>> Import(std::string file, DeploymentRecord record) override {
    LS_CO_ASSIGN(const std::string encoded, EncodeDeploymentRecord(record));
    std::int64_t records = 0;
    const RecordSource source = [&](const RecordSink& sink) {
      return ReadLmdbCopy(file, [&](SnapshotRecord each) {
        if (each.key == kDeploymentKey) each.value = encoded;
        ++records;
        return sink(each);
      });
    };
    const std::function<Status()> import_all = [&]() -> Status {
      LS_ASSIGN(const bool staging, LmdbCopyAllowsStaging(file));
      return ImportPostgres(options_, runtime_.clock, mode_, source, staging);
    };
    LS_CO_TRY(co_await RunBlocking(runtime_, import_all));
    co_return records;
  }

 private:
  Runtime& runtime_;
  const PostgresOptions options_;
  const ImportMode mode_;
};

}  // namespace

Result<std::unique_ptr<MetadataImporter>> MetadataImporter::For(Runtime& runtime, const DeploymentOptions& target,
                                                                ImportMode mode) {
  LS_ASSIGN(const StoreUrl url, StoreUrl::Parse(target.metadata_url));
  if (url.in_bucket()) return std::unique_ptr<MetadataImporter>(new BucketImporter(runtime, target, url.Location()));
  LS_ASSIGN(PostgresOptions options, PostgresOptionsOf(target));
  return std::unique_ptr<MetadataImporter>(new PostgresImporter(runtime, std::move(options), mode));
}

}  // namespace lakestream
