#include "iceberg/file_catalog.h"

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/try.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr std::string_view kVersionPrefix = "metadata/v";
constexpr std::string_view kVersionHint = "metadata/version-hint.text";
constexpr std::int64_t kPreviousVersionsKept = 10;
constexpr int kMaxMetadataReads = 4;

std::string VersionName(std::int64_t version) {
  return std::string(kVersionPrefix) + std::to_string(version) + ".metadata.json";
}

/// 0 for the name or URI of any other file.
std::int64_t VersionOf(std::string_view path) {
  const std::string_view name = BaseName(path);
  std::int64_t version = 0;
  if (!name.empty()) std::from_chars(name.data() + 1, name.data() + name.size(), version);
  return version > 0 && path.ends_with(VersionName(version)) ? version : 0;
}

/// Ascending.
Task<Result<std::vector<std::int64_t>>> ListVersions(const TableFiles& files) {
  std::vector<std::int64_t> versions;
  const std::function<void(const ObjectInfo&)> take = [&versions](const ObjectInfo& file) {
    if (VersionOf(file.key) > 0) versions.push_back(VersionOf(file.key));
  };
  LS_CO_TRY(co_await files.List(std::string(kVersionPrefix), take));
  std::ranges::sort(versions);
  co_return versions;
}

class FileCatalog final : public Catalog {
 public:
  FileCatalog(Runtime& runtime, TableFiles files) : runtime_(runtime), files_(std::move(files)) {}

  Result<std::optional<TableMetadata>> Load() override {
    LS_ASSIGN(std::optional<MetadataFile> file, Wait(ReadCurrentMetadata(files_)));
    if (!file) {
      LS_ASSIGN(const ListPage page, Wait(files_.store->objects().List(files_.context, files_.KeyOf(""), "", 100)));
      const auto visible = std::ranges::find_if(page.objects, [](const ObjectInfo& object) {
        return !BaseName(object.key).starts_with('.') && !BaseName(object.key).starts_with('_');
      });
      if (visible == page.objects.end()) return std::optional<TableMetadata>();
      // Another writer may just have created the table.
      LS_ASSIGN(file, Wait(ReadCurrentMetadata(files_)));
      if (!file) {
        return InvalidArgument("the destination is not empty and holds no Iceberg table; choose a new or empty folder")
            .With("found", visible->key);
      }
    }
    LS_ASSIGN(JsonValue json, ParseJson(file->text.text(), file->uri));
    LS_ASSIGN(TableMetadata metadata, TableMetadata::Check(std::move(json), file->uri));
    return std::optional(std::move(metadata));
  }

  Result<TableMetadata> Create(const TableDefinition& definition) override {
    JsonValue updates = JsonValue::Array();
    updates
        .Append(Update("add-schema", "schema", definition.schema)
                    .Add("last-column-id", JsonValue::Int(definition.last_column_id)))
        .Append(Update("set-current-schema", "schema-id", JsonValue::Int(-1)))
        .Append(Update("add-spec", "spec", definition.spec))
        .Append(Update("set-default-spec", "spec-id", Member(definition.spec, "spec-id")))
        .Append(Update("set-properties", "updates", definition.properties));
    return Publish(NewTableMetadata(runtime_.random.Uuid(), files_.location()), updates, 1);
  }

  Result<TableMetadata> Commit(const TableMetadata& base, const JsonValue& updates) override {
    JsonValue next = base.json;
    LogPreviousMetadata(base, kPreviousVersionsKept, next);
    return Publish(std::move(next), updates, VersionOf(base.file) + 1);
  }

  Status Repair(const TableMetadata& current) override {
    const std::int64_t version = VersionOf(current.file);
    const Result<Buffer> hint = Wait(files_.Get(std::string(kVersionHint)));
    if (hint.ok() && hint->text() == std::to_string(version)) return OkStatus();
    LS_ASSIGN(const std::vector<std::int64_t> versions, Wait(ListVersions(files_)));
    return versions.empty() ? OkStatus() : files_.Overwrite(kVersionHint, std::to_string(versions.back()));
  }

 private:
  Result<TableMetadata> Publish(JsonValue json, const JsonValue& updates, std::int64_t version) {
    ApplyUpdates(updates, ToMillis(runtime_.clock.Wall()), json);
    RemoveUnusedSchemas(json);
    LS_TRY(files_.Put(VersionName(version), DumpJson(json)));
    // Old versions are deleted, so a writer that stalled can create one again. That file is never current.
    const Result<std::vector<std::int64_t>> versions = Wait(ListVersions(files_));
    if (!versions.ok()) return versions.status().As(StatusCode::kIndeterminate);
    if (versions->empty() || versions->back() != version) return AlreadyExists("the table has a later version");
    Status tidied = files_.Overwrite(kVersionHint, std::to_string(version));
    if (tidied.ok() && std::ssize(*versions) > 2 * kPreviousVersionsKept) {
      std::vector<std::string> old;
      for (const std::int64_t each : *versions) {
        if (each < version - kPreviousVersionsKept) old.push_back(VersionName(each));
      }
      tidied = files_.Delete(old);
    }
    if (!tidied.ok() && tidied.code() != StatusCode::kCancelled) {
      LogMessage(LogLevel::kWarning, "committed to a table, but could not update its version hint or old versions",
                 tidied.With("table", files_.location()));
    }
    return TableMetadata{std::move(json), files_.UriOf(VersionName(version))};
  }

  Runtime& runtime_;
  const TableFiles files_;
};

}  // namespace

std::unique_ptr<Catalog> MakeFileCatalog(Runtime& runtime, TableFiles files) {
  return std::make_unique<FileCatalog>(runtime, std::move(files));
}

Task<Result<std::optional<MetadataFile>>> ReadCurrentMetadata(TableFiles files) {
  for (int reads = 1;; ++reads) {
    LS_CO_ASSIGN(const std::vector<std::int64_t> versions, co_await ListVersions(files));
    if (versions.empty()) co_return std::optional<MetadataFile>();
    const std::string name = VersionName(versions.back());
    const Result<Buffer> text = co_await files.Get(name);
    if (text.status().code() == StatusCode::kNotFound && reads < kMaxMetadataReads) continue;
    LS_CO_TRY(text.status());
    co_return std::optional(MetadataFile{files.UriOf(name), *text});
  }
}

}  // namespace lakestream::iceberg
