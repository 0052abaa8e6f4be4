#include "iceberg/file_catalog.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/parse_number.h"
#include "base/try.h"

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
  const std::int64_t version = name.empty() ? 0 : LeadingNumber<std::int64_t>(name.substr(1));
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

  Task<Result<std::optional<TableMetadata>>> Load() override {
    LS_CO_ASSIGN(std::optional<MetadataFile> file, co_await ReadCurrentMetadata(files_));
    if (!file) {
      LS_CO_ASSIGN(const ListPage page,
                   co_await files_.store->objects().List(files_.context, files_.KeyOf(""), std::string(), 100));
      const auto visible = std::ranges::find_if(page.objects, [](const ObjectInfo& object) {
        return !BaseName(object.key).starts_with('.') && !BaseName(object.key).starts_with('_');
      });
      if (visible == page.objects.end()) co_return std::optional<TableMetadata>();
      // Another writer may just have created the table.
      LS_CO_ASSIGN(file, co_await ReadCurrentMetadata(files_));
      if (!file) {
        co_return InvalidArgument(
            "the destination is not empty and holds no Iceberg table; choose a new or empty folder")
            .With("found", visible->key);
      }
    }
    const auto parse = [&found = *file]() -> Result<std::optional<TableMetadata>> {
      LS_ASSIGN(JsonValue json, ParseJson(found.text.text(), found.uri));
      LS_ASSIGN(TableMetadata metadata, TableMetadata::Check(std::move(json), found.uri));
      return std::optional(std::move(metadata));
    };
    co_return co_await RunBlocking(runtime_, parse);
  }

  Task<Result<TableMetadata>> Create(const TableDefinition& definition) override {
    JsonValue updates = JsonValue::Array();
    updates
        .Append(Update("add-schema", "schema", definition.schema)
                    .Add("last-column-id", JsonValue::Int(definition.last_column_id)))
        .Append(Update("set-current-schema", "schema-id", JsonValue::Int(-1)))
        .Append(Update("add-spec", "spec", definition.spec))
        .Append(Update("set-default-spec", "spec-id", Member(definition.spec, "spec-id")))
        .Append(Update("set-properties", "updates", definition.properties));
    const TableMetadata empty{NewTableMetadata(runtime_.random.Uuid(), files_.location()), ""};
    co_return co_await Commit(empty, updates);
  }

  Task<Result<TableMetadata>> Commit(const TableMetadata& base, const JsonValue& updates) override {
    const std::int64_t version = VersionOf(base.file) + 1;
    TableMetadata next{JsonValue(), files_.UriOf(VersionName(version))};
    const auto encode = [&, now_ms = ToMillis(runtime_.clock.Wall())] {
      next.json = base.json;
      if (version > 1) LogPreviousMetadata(base, kPreviousVersionsKept, next.json);
      ApplyUpdates(updates, now_ms, next.json);
      RemoveUnusedSchemas(next.json);
      return DumpJson(next.json);
    };
    std::string text = co_await RunBlocking(runtime_, encode);
    LS_CO_TRY(co_await files_.Put(VersionName(version), std::move(text)));
    // Old versions are deleted, so a writer that stalled can create one again. That file is never current.
    const Result<std::vector<std::int64_t>> versions = co_await ListVersions(files_);
    if (!versions.ok()) co_return versions.status().As(StatusCode::kIndeterminate);
    if (versions->empty() || versions->back() != version) co_return AlreadyExists("the table has a later version");
    const Status tidied = co_await Tidy(*versions);
    if (!tidied.ok() && tidied.code() != StatusCode::kCancelled) {
      LogMessage(LogLevel::kWarning, "committed to a table, but could not update its version hint or old versions",
                 tidied.With("table", files_.location()));
    }
    co_return std::move(next);
  }

  Task<Status> Repair(const TableMetadata& current) override {
    const Result<Buffer> hint = co_await files_.Get(std::string(kVersionHint));
    if (hint.ok() && hint->text() == std::to_string(VersionOf(current.file))) co_return OkStatus();
    LS_CO_ASSIGN(const std::vector<std::int64_t> versions, co_await ListVersions(files_));
    if (versions.empty()) co_return OkStatus();
    co_return co_await Tidy(versions);
  }

 private:
  /// Points the hint at the last of `versions`, and now and then deletes the old ones.
  Task<Status> Tidy(std::vector<std::int64_t> versions) {
    LS_CO_TRY(co_await files_.Overwrite(std::string(kVersionHint), std::to_string(versions.back())));
    if (std::ssize(versions) <= 2 * kPreviousVersionsKept) co_return OkStatus();
    std::vector<std::string> old;
    for (const std::int64_t each : versions) {
      if (each < versions.back() - kPreviousVersionsKept) old.push_back(VersionName(each));
    }
    co_return co_await files_.Delete(std::move(old));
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
