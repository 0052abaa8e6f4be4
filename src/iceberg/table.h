#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "export/checkpoint.h"
#include "iceberg/catalog.h"
#include "iceberg/format/manifest.h"
#include "iceberg/format/partition_spec.h"
#include "iceberg/table_commit.h"
#include "iceberg/table_files.h"

namespace lakestream::iceberg {

// Table properties (docs/format/tables.md).
inline constexpr std::string_view kCheckpointProperty = "lakestream.checkpoint";
inline constexpr std::string_view kCommitProperty = "lakestream.commit";
inline constexpr std::string_view kSequenceProperty = "lakestream.sequence-number";
inline constexpr std::string_view kMissingProperty = "lakestream.missing-records";
inline constexpr std::string_view kSpecProperty = "lakestream.spec-id";
inline constexpr std::string_view kReplacedProperty = "lakestream.replaced-fields";

/// Columns that take effect together with a snapshot.
struct SchemaDraft {
  JsonValue schema;  ///< With an ID from Table::NextSchemaId.
  std::int64_t last_column_id = 0;
  std::string replaced_fields;  ///< The value of kReplacedProperty.
};

/// What a topic asks for.
struct TableRetention {
  std::optional<std::int64_t> rows_ms;
  std::optional<std::int64_t> snapshots_ms;
  std::optional<std::int64_t> purge_ms = {};  ///< How long files keep the rows that an upsert table has deleted.

  friend bool operator==(const TableRetention&, const TableRetention&) = default;
};

/// A snapshot that is not committed yet.
struct SnapshotDraft {
  std::int64_t id = 0;
  bool replaces = false;  ///< It has the same rows in other files. Otherwise it appends.
  std::vector<ManifestFile> added;
  std::set<std::string> removed;  ///< The paths of manifests.
  std::int64_t added_bytes = 0;   ///< Of data files and delete files.
  std::int64_t removed_bytes = 0;
  std::int64_t missing_records = 0;
  bool deletes = false;  ///< Although it `replaces`, it has fewer rows.
  bool upserts = false;  ///< It was derived from its parent's files, like one that `replaces`.
  /// Those of removed manifests that `added` has no entries for.
  std::int64_t unlisted_files = 0;
  std::int64_t unlisted_rows = 0;
  std::optional<SchemaDraft> columns;  ///< Only if it `replaces`.
};

/// A table that holds an export, at the version last loaded or committed (ADR 40). One call at a time; its arguments
/// outlive it.
///
/// Each of our snapshots has the next commit number, and its new files carry that number in their names.
class Table {
 public:
  Table(Runtime& runtime, TableFiles files, std::unique_ptr<Catalog> catalog)
      : runtime_(runtime), files_(std::move(files)), catalog_(std::move(catalog)) {}

  Runtime& runtime() const { return runtime_; }
  const TableFiles& files() const { return files_; }
  Catalog& catalog() const { return *catalog_; }
  const TableRetention& retention() const { return retention_; }
  void set_retention(const TableRetention& retention) { retention_ = retention; }

  /// Loads the current version. Errors: invalid_argument, if another program made the table; precondition_failed, if
  /// it was rolled back to an unknown state; those of the catalog.
  Task<Status> Refresh();
  bool exists() const { return exists_; }
  /// Frees the metadata and the table's own connections. exists() is false until the next Refresh. Blocks.
  void Unload();

  // The rest requires exists(), except PrepareColumns.
  const TableMetadata& metadata() const { return metadata_; }
  /// What the current snapshot holds.
  const ExportCheckpoint& checkpoint() const { return checkpoint_; }
  std::int64_t last_commit() const { return NumberIn(metadata_.properties(), kCommitProperty).value_or(0); }
  /// True if the folder was moved or copied, so that the metadata still refers to the old one.
  bool moved() const { return !files_.placed && NameWithin(files_.location(), metadata_.location()) != ""; }

  Task<Result<ManifestList>> ReadManifestList(const JsonValue& snapshot) const;
  /// Those of the current snapshot, newest first.
  Task<Result<std::vector<ManifestFile>>> CurrentManifests() const;
  /// Blocks.
  Status ReadManifest(const ManifestFile& manifest, const std::function<void(ManifestEntry)>& take) const;
  /// The name in files() of a file that the metadata refers to. Errors: unimplemented, if it is elsewhere.
  Result<std::string> NameOf(std::string_view uri) const;
  Task<Result<Buffer>> Read(std::string uri) const;

  /// Lets new columns find those that another engine has added in another case, until the table is loaded again.
  void MatchNames(const TableSchema& ours);

  // Errors of the calls that commit: already_exists, if another writer was first; indeterminate.

  /// Creates the table, or adds the columns that it lacks, and sets the IDs of `fields`.
  /// Requires: `checkpoint` has the schema of `fields`, and the table's offsets if it exists.
  Task<Status> PrepareColumns(std::vector<TableField>& fields, const ExportCheckpoint& checkpoint,
                              const Partitioning& partitioning);
  /// Adds such a spec if the table has none, and returns its ID.
  Task<Result<std::int64_t>> PrepareSpec(const Partitioning& partitioning, bool make_default);
  std::int64_t NextSchemaId() const;

  SnapshotDraft NewSnapshot(bool replaces) const;
  /// Writes one manifest for each spec and content of `entries`. With `settled`, a large one is marked as needing no
  /// more merges. Blocks.
  Status WriteManifests(std::vector<ManifestEntry> entries, bool settled, SnapshotDraft& draft) const;
  /// Commits the snapshot with the checkpoint of its rows, and expires old snapshots. An append is repeated on top of
  /// other engines' commits. Requires: the table has not been loaded since the draft's manifests were written.
  Task<Status> Commit(const SnapshotDraft& draft, const ExportCheckpoint& checkpoint);
  /// Expires snapshots without adding one. Commits nothing if none is due.
  Task<Status> ExpireSnapshots();

 private:
  Task<Status> Adopt(TableMetadata loaded);
  Task<Status> FollowRollback();
  /// Adopts the result of a commit that has no rows.
  Task<Status> Alter(Task<Result<TableMetadata>> commit);
  TablePosition position() const;
  Task<Status> Publish(const SnapshotDraft& draft, const std::string& checkpoint, const TableSchema& ours);
  JsonValue SnapshotUpdates(const SnapshotDraft& draft, const std::string& checkpoint, const TableSchema& ours,
                            const std::string& list) const;
  void NoteRowTimes(std::int64_t now_ms, JsonValue& properties) const;

  Runtime& runtime_;
  TableFiles files_;
  std::unique_ptr<Catalog> catalog_;
  TableRetention retention_;
  bool exists_ = false;
  TableMetadata metadata_;
  ExportCheckpoint checkpoint_;
};

/// Whether we wrote the manifest and may still merge it.
bool IsOpenManifest(const ManifestFile& manifest);

}  // namespace lakestream::iceberg
