#include "iceberg/table.h"

#include <algorithm>
#include <map>
#include <utility>

#include "base/invariant.h"
#include "base/try.h"
#include "iceberg/column_names.h"
#include "iceberg/row_retention.h"
#include "iceberg/snapshot_expiry.h"
#include "runtime/backoff.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr Backoff kCommitBackoff = {std::chrono::milliseconds(20), std::chrono::seconds(1)};
constexpr std::int64_t kSealedManifestBytes = 512 << 10;
constexpr std::string_view kSealedSuffix = "-sealed.avro";

JsonValue NumberText(std::int64_t number) { return JsonValue::String(std::to_string(number)); }

std::int64_t NextId(const JsonValue& array, std::string_view name) {
  std::int32_t last = -1;
  for (const JsonValue& item : array.items)
    last = std::max(last, static_cast<std::int32_t>(Member(item, name).integer));
  return std::int64_t{last} + 1;
}

/// Engines answer count(*) from the totals, so one that is unknown in the parent is left out.
JsonValue Summarize(const SnapshotDraft& draft, const JsonValue* parent, std::int64_t commit) {
  ManifestFile sum;
  sum.deleted_files = draft.unlisted_files;
  sum.deleted_rows = draft.unlisted_rows;
  ManifestFile deletes;
  for (const ManifestFile& manifest : draft.added) {
    ManifestFile& own = manifest.content == 0 ? sum : deletes;
    own.added_files += manifest.added_files;
    own.deleted_files += manifest.deleted_files;
    own.added_rows += manifest.added_rows;
    own.deleted_rows += manifest.deleted_rows;
  }
  JsonValue summary = JsonValue::Object();
  const char* operation = draft.deletes ? "delete" : draft.replaces ? "replace" : "append";
  // Another engine's rewrite looks for conflicting delete files only in snapshots that overwrite or delete.
  if (deletes.added_files > 0) operation = "overwrite";
  summary.Add("operation", JsonValue::String(operation)).Add(kCommitProperty, NumberText(commit));
  const auto count = [&summary](std::string_view name, std::int64_t value) {
    if (value != 0) summary.Add(name, NumberText(value));
  };
  count(kMissingProperty, draft.missing_records);
  count("added-data-files", sum.added_files);
  count("added-records", sum.added_rows);
  count("added-files-size", draft.added_bytes);
  count("deleted-data-files", sum.deleted_files);
  count("deleted-records", sum.deleted_rows);
  count("added-delete-files", deletes.added_files);
  count("added-position-deletes", deletes.added_rows);
  count("removed-delete-files", deletes.deleted_files);
  count("removed-position-deletes", deletes.deleted_rows);
  count("removed-files-size", draft.removed_bytes);
  const auto total = [&](std::string_view name, std::int64_t change) {
    const std::optional<std::int64_t> before = parent == nullptr ? 0 : NumberIn(Member(*parent, "summary"), name);
    if (before) summary.Add(name, NumberText(*before + change));
  };
  total("total-data-files", sum.added_files - sum.deleted_files);
  total("total-records", sum.added_rows - sum.deleted_rows);
  total("total-files-size", draft.added_bytes - draft.removed_bytes);
  total("total-delete-files", deletes.added_files - deletes.deleted_files);
  total("total-position-deletes", deletes.added_rows - deletes.deleted_rows);
  total("total-equality-deletes", 0);
  return summary;
}

/// Moves a branch to a snapshot, and keeps the retention that another engine may have given it.
JsonValue MoveMainBranch(const TableMetadata& metadata, std::int64_t snapshot_id) {
  JsonValue update = Update("set-snapshot-ref", "ref-name", JsonValue::String("main"));
  update.Add("type", JsonValue::String("branch")).Add("snapshot-id", JsonValue::Int(snapshot_id));
  for (const JsonMember& member : Member(Member(metadata.json, "refs"), "main").members) {
    if (update.Find(member.name) == nullptr) update.Add(member.name, member.value);
  }
  return update;
}

void RemoveSnapshots(const std::vector<std::int64_t>& ids, JsonValue& updates) {
  // Older catalogs take only one ID in an update.
  for (const std::int64_t id : ids) {
    updates.Append(Update("remove-snapshots", "snapshot-ids", JsonValue::Array().Append(JsonValue::Int(id))));
  }
}

}  // namespace

bool IsOpenManifest(const ManifestFile& manifest) {
  return CommitOfFile(manifest.path) && !manifest.path.ends_with(kSealedSuffix);
}

Task<Status> Table::Refresh() {
  LS_CO_ASSIGN(std::optional<TableMetadata> loaded, co_await catalog_->Load());
  exists_ = false;
  if (!loaded) co_return OkStatus();
  co_return co_await Adopt(*std::move(loaded));
}

void Table::Unload() {
  exists_ = false;
  metadata_ = TableMetadata();
  checkpoint_ = ExportCheckpoint();
  catalog_->Close();
  if (const TableFiles* const files = catalog_->files()) files_ = *files;
}

Task<Status> Table::Adopt(TableMetadata loaded) {
  exists_ = false;
  if (const TableFiles* const files = catalog_->files(); files && files->store != files_.store) files_ = *files;
  // The blocking pool also frees the previous version.
  const auto decode = [&]() -> Status {
    metadata_ = std::move(loaded);
    const std::string& text = Member(metadata_.properties(), kCheckpointProperty).text;
    if (text.empty()) {
      return InvalidArgument("the table was not created by Lakestream; choose another")
          .With("table", files_.location());
    }
    LS_ASSIGN(checkpoint_, DecodeExportCheckpoint(text, metadata_.file));
    RestoreOwnNames(metadata_, checkpoint_.schema);
    return OkStatus();
  };
  LS_CO_TRY(co_await RunBlocking(runtime_, decode));
  LS_CO_TRY(co_await FollowRollback());
  exists_ = true;
  co_return OkStatus();
}

// A rollback leaves the properties alone, so each of our manifest lists repeats the checkpoint.
Task<Status> Table::FollowRollback() {
  const JsonValue* const current = metadata_.current_snapshot();
  const JsonValue* snapshot = current;
  for (std::size_t steps = 0; snapshot != nullptr && steps < metadata_.snapshots().size(); ++steps) {
    const std::optional<std::int64_t> commit = NumberIn(Member(*snapshot, "summary"), kCommitProperty);
    if (commit == last_commit()) co_return OkStatus();
    if (commit) {
      LS_CO_ASSIGN(const ManifestList list, co_await ReadManifestList(*snapshot));
      LS_CO_ASSIGN(ExportCheckpoint earlier, DecodeExportCheckpoint(Member(list.header, kCheckpointProperty).text,
                                                                    Member(*snapshot, "manifest-list").text));
      earlier.schema = std::move(checkpoint_.schema);
      checkpoint_ = std::move(earlier);
      co_return OkStatus();
    }
    snapshot = metadata_.FindSnapshot(Member(*snapshot, "parent-snapshot-id"));
  }
  const std::int64_t sequence = current == nullptr ? 0 : Member(*current, "sequence-number").integer;
  if (sequence >= NumberIn(metadata_.properties(), kSequenceProperty).value_or(0)) co_return OkStatus();
  co_return PreconditionFailed(
      "the table was rolled back to a snapshot whose offsets are unknown; make a snapshot with "
      "lakestream.commit in its summary current")
      .With("table", files_.location());
}

Result<std::string> Table::NameOf(std::string_view uri) const {
  const std::optional<std::string> name = NameWithin(files_.placed ? files_.location() : metadata_.location(), uri);
  if (name) return *name;
  return Unimplemented("the table refers to a file outside its location").With("file", uri);
}

Task<Result<Buffer>> Table::Read(std::string uri) const {
  // The files for the commit that follows a move are in the new place already.
  if (std::optional<std::string> name = NameWithin(files_.location(), uri); name && moved()) {
    co_return co_await files_.Get(*std::move(name));
  }
  // Other engines write beside our folder.
  if (std::optional<std::string> within = NameWithin(files_.store->uri(), uri); within && files_.placed) {
    TableFiles whole = files_;
    whole.folder.clear();
    co_return co_await whole.Get(*std::move(within));
  }
  LS_CO_ASSIGN(std::string name, NameOf(uri));
  co_return co_await files_.Get(std::move(name));
}

Task<Result<ManifestList>> Table::ReadManifestList(const JsonValue& snapshot) const {
  const std::string& uri = Member(snapshot, "manifest-list").text;
  LS_CO_ASSIGN(const Buffer file, co_await Read(uri));
  const auto decode = [&] { return DecodeManifestList(file.span(), uri); };
  co_return co_await RunBlocking(runtime_, decode);
}

Task<Result<std::vector<ManifestFile>>> Table::CurrentManifests() const {
  LS_INVARIANT(exists_, "a table that is not loaded would be taken for an empty one");
  const JsonValue* const snapshot = metadata_.current_snapshot();
  if (snapshot == nullptr) co_return std::vector<ManifestFile>();
  LS_CO_ASSIGN(ManifestList list, co_await ReadManifestList(*snapshot));
  co_return std::move(list.manifests);
}

Status Table::ReadManifest(const ManifestFile& manifest, const std::function<void(ManifestEntry)>& take) const {
  LS_ASSIGN(const Buffer file, Wait(Read(manifest.path)));
  return DecodeManifest(file.span(), manifest, take);
}

Task<Status> Table::Alter(Task<Result<TableMetadata>> commit) {
  Result<TableMetadata> committed = co_await commit;
  // No rows are in doubt, and the caller loads the table again.
  const Status status = committed.status();
  if (status.code() == StatusCode::kIndeterminate) co_return status.As(StatusCode::kAlreadyExists);
  LS_CO_TRY(status);
  co_return co_await Adopt(*std::move(committed));
}

void Table::MatchNames(const TableSchema& ours) { RestoreOwnNames(metadata_, ours); }

Task<Status> Table::PrepareColumns(std::vector<TableField>& fields, const ExportCheckpoint& checkpoint,
                                   const Partitioning& partitioning) {
  if (exists_) MatchNames(checkpoint.schema);
  JsonValue schema = exists_ ? metadata_.schema() : EmptySchema();
  std::int64_t last_id = exists_ ? Member(metadata_.json, "last-column-id").integer : 0;
  LS_CO_TRY(BindFields(fields, schema, last_id));
  if (exists_ && schema == metadata_.schema()) co_return OkStatus();
  JsonValue properties = JsonValue::Object();
  properties.Add(kCheckpointProperty, JsonValue::String(EncodeExportCheckpoint(checkpoint)));
  if (exists_) {
    std::erase_if(schema.members, [](const JsonMember& member) { return member.name == "schema-id"; });
    schema.Add("schema-id", JsonValue::Int(NextSchemaId()));
    properties.Add(kNamesProperty, JsonValue::String(EncodeFieldNames(schema, checkpoint.schema)));
    JsonValue updates = JsonValue::Array();
    updates
        .Append(Update("add-schema", "schema", WithEngineNames(schema, metadata_, catalog_->needs_lower_case()))
                    .Add("last-column-id", JsonValue::Int(last_id)))
        .Append(Update("set-current-schema", "schema-id", JsonValue::Int(-1)))
        .Append(Update("set-properties", "updates", properties));
    LS_CO_TRY(co_await Alter(catalog_->Commit(metadata_, updates)));
  } else {
    properties.Add("write.metadata.delete-after-commit.enabled", JsonValue::String("true"))
        .Add("write.metadata.previous-versions-max", NumberText(10))
        .Add("write.parquet.compression-codec", JsonValue::String("zstd"));
    properties.Add(kSpecProperty, NumberText(0));
    const JsonValue spec = MakeSpec(partitioning, schema, JsonValue());
    schema = WithEngineNames(std::move(schema), TableMetadata(), catalog_->needs_lower_case());
    const TableDefinition definition{schema, last_id, spec, properties};
    LS_CO_TRY(co_await Alter(catalog_->Create(definition)));
  }
  schema = metadata_.schema();
  LS_CO_TRY(BindFields(fields, schema, last_id));
  co_return schema == metadata_.schema() ? OkStatus() : AlreadyExists("the table's columns were changed concurrently");
}

Task<Result<std::int64_t>> Table::PrepareSpec(const Partitioning& partitioning, bool make_default) {
  LS_INVARIANT(exists_, "a spec is added to a table that exists");
  const JsonValue spec = MakeSpec(partitioning, metadata_.schema(), metadata_.json);
  const std::int64_t id = Member(spec, "spec-id").integer;
  const bool known = metadata_.FindSpec(id) != nullptr;
  if (known && (!make_default || id == Member(metadata_.json, "default-spec-id").integer)) co_return id;
  JsonValue updates = JsonValue::Array();
  if (!known) updates.Append(Update("add-spec", "spec", spec));
  if (make_default) {
    updates.Append(Update("set-default-spec", "spec-id", JsonValue::Int(id)))
        .Append(Update("set-properties", "updates", JsonValue::Object().Add(kSpecProperty, NumberText(id))));
  }
  LS_CO_TRY(co_await Alter(catalog_->Commit(metadata_, updates)));
  const std::int64_t found = Member(MakeSpec(partitioning, metadata_.schema(), metadata_.json), "spec-id").integer;
  if (metadata_.FindSpec(found) == nullptr)
    co_return AlreadyExists("the table's partitioning was changed concurrently");
  co_return found;
}

std::int64_t Table::NextSchemaId() const { return NextId(Member(metadata_.json, "schemas"), "schema-id"); }

SnapshotDraft Table::NewSnapshot(bool replaces) const {
  SnapshotDraft draft;
  draft.id = static_cast<std::int64_t>(runtime_.random.Next() >> 1 | 1);
  draft.replaces = replaces;
  return draft;
}

Status Table::WriteManifests(std::vector<ManifestEntry> entries, bool settled, SnapshotDraft& draft) const {
  std::map<std::pair<std::int64_t, bool>, std::vector<ManifestEntry>> by_kind;
  for (ManifestEntry& entry : entries) {
    if (entry.status != ManifestEntry::State::kExisting) entry.snapshot_id = draft.id;
    if (entry.status == ManifestEntry::State::kAdded) draft.added_bytes += entry.stats.bytes;
    if (entry.status == ManifestEntry::State::kDeleted) draft.removed_bytes += entry.stats.bytes;
    // Bounds are values of rows, which may be the reason for the removal.
    if (entry.status == ManifestEntry::State::kDeleted && !entry.deletes) entry.stats.columns.clear();
    by_kind[{entry.spec_id, entry.deletes}].push_back(std::move(entry));
  }
  for (const auto& [kind, own] : by_kind) {
    const JsonValue* const spec = metadata_.FindSpec(kind.first);
    const JsonValue& schema = draft.columns ? draft.columns->schema : metadata_.schema();
    const auto types = spec == nullptr ? std::nullopt : PartitionTypes(*spec, schema);
    const auto fits = [&types](const ManifestEntry& entry) { return entry.partition.size() == types->size(); };
    if (!types || !std::ranges::all_of(own, fits)) {
      return Corrupt("a manifest has an unknown partition spec").With("table", files_.location());
    }
    ManifestFile& manifest = draft.added.emplace_back();
    std::string bytes = EncodeManifest(own, schema, *spec, &manifest);
    const bool sealed = settled && manifest.bytes >= kSealedManifestBytes;
    const std::string name =
        NewFileName(runtime_.random, "metadata", last_commit() + 1, sealed ? kSealedSuffix : "-manifest.avro");
    manifest.path = files_.UriOf(name);
    manifest.snapshot_id = draft.id;
    LS_TRY(Wait(files_.Put(name, std::move(bytes))));
  }
  return OkStatus();
}

TablePosition Table::position() const {
  return exists_ ? TablePosition{metadata_.uuid(), last_commit(), EncodeExportCheckpoint(checkpoint_)}
                 : TablePosition();
}

Task<Status> Table::Commit(const SnapshotDraft& draft, const ExportCheckpoint& checkpoint) {
  LS_INVARIANT(exists_, "a snapshot is committed to a table that exists");
  for (const ManifestFile& manifest : draft.added) {
    LS_INVARIANT(CommitOfFile(manifest.path) == last_commit() + 1, "the sweep deletes files whose number is taken");
  }
  using Action = TableCommit::Action;
  const std::string text = EncodeExportCheckpoint(checkpoint);
  TableCommit commit(position(), draft.replaces || draft.upserts);
  for (Action action = Action::kPublish; action != Action::kDone;) {
    if (action == Action::kPublish) {
      action = commit.OnPublished(co_await Publish(draft, text, checkpoint.schema));
    } else if (action == Action::kBackOff) {
      const Status slept = co_await kCommitBackoff.Sleep(runtime_, files_.context, commit.attempts() - 1);
      action = commit.OnBackedOff(slept);
    } else {
      const Status loaded = co_await Refresh();
      const bool has_snapshot = exists_ && metadata_.FindSnapshot(JsonValue::Int(draft.id)) != nullptr;
      action =
          loaded.ok() ? commit.OnReloaded(TableCommit::Reloaded{has_snapshot, position()}) : commit.OnReloaded(loaded);
    }
  }
  co_return commit.result();
}

Task<Status> Table::Publish(const SnapshotDraft& draft, const std::string& checkpoint, const TableSchema& ours) {
  const std::int64_t sequence = Member(metadata_.json, "last-sequence-number").integer + 1;
  std::vector<ManifestFile> manifests = draft.added;
  for (ManifestFile& manifest : manifests) {
    manifest.sequence = sequence;
    manifest.min_sequence = std::min(manifest.min_sequence, sequence);
  }
  LS_CO_ASSIGN(std::vector<ManifestFile> inherited, co_await CurrentManifests());
  for (ManifestFile& manifest : inherited) {
    const bool has_files = manifest.added_files > 0 || manifest.existing_files > 0;
    if (has_files && !draft.removed.contains(manifest.path)) manifests.push_back(std::move(manifest));
  }
  const std::string list = NewFileName(runtime_.random, "metadata", last_commit() + 1, "-list.avro");
  JsonValue updates;
  const auto encode = [&] {
    updates = SnapshotUpdates(draft, checkpoint, ours, list);
    const JsonValue* const parent = metadata_.current_snapshot();
    const JsonValue parent_id = parent == nullptr ? JsonValue() : Member(*parent, "snapshot-id");
    return EncodeManifestList(manifests, {{"snapshot-id", std::to_string(draft.id)},
                                          {"parent-snapshot-id", DumpJson(parent_id)},
                                          {"sequence-number", std::to_string(sequence)},
                                          {std::string(kCheckpointProperty), checkpoint}});
  };
  std::string bytes = co_await RunBlocking(runtime_, encode);
  LS_CO_TRY(co_await files_.Put(list, std::move(bytes)));
  LS_CO_ASSIGN(TableMetadata committed, co_await catalog_->Commit(metadata_, updates));
  co_return co_await Adopt(std::move(committed));
}

JsonValue Table::SnapshotUpdates(const SnapshotDraft& draft, const std::string& checkpoint, const TableSchema& ours,
                                 const std::string& list) const {
  const std::int64_t commit = last_commit() + 1;
  const std::int64_t sequence = Member(metadata_.json, "last-sequence-number").integer + 1;
  const JsonValue* const parent = metadata_.current_snapshot();
  const std::int64_t now_ms =
      std::max(ToMillis(runtime_.clock.Wall()), Member(metadata_.json, "last-updated-ms").integer);
  const JsonValue& schema = draft.columns ? draft.columns->schema : metadata_.schema();
  JsonValue snapshot = JsonValue::Object();
  snapshot.Add("snapshot-id", JsonValue::Int(draft.id));
  if (parent != nullptr) snapshot.Add("parent-snapshot-id", Member(*parent, "snapshot-id"));
  snapshot.Add("sequence-number", JsonValue::Int(sequence))
      .Add("timestamp-ms", JsonValue::Int(now_ms))
      .Add("manifest-list", JsonValue::String(files_.UriOf(list)))
      .Add("schema-id", Member(schema, "schema-id"))
      .Add("summary", Summarize(draft, parent, commit));
  const std::int64_t missing = NumberIn(metadata_.properties(), kMissingProperty).value_or(0) + draft.missing_records;
  JsonValue properties = JsonValue::Object();
  properties.Add(kCheckpointProperty, JsonValue::String(checkpoint))
      .Add(kNamesProperty, JsonValue::String(EncodeFieldNames(schema, ours)))
      .Add(kCommitProperty, NumberText(commit))
      .Add(kSequenceProperty, NumberText(sequence))
      .Add(kMissingProperty, NumberText(missing));
  NoteRowTimes(now_ms, properties);
  JsonValue updates = JsonValue::Array();
  if (draft.columns) {
    const SchemaDraft& columns = *draft.columns;
    if (!columns.replaced_fields.empty()) properties.Add(kReplacedProperty, JsonValue::String(columns.replaced_fields));
    updates
        .Append(Update("add-schema", "schema", WithEngineNames(columns.schema, metadata_, catalog_->needs_lower_case()))
                    .Add("last-column-id", JsonValue::Int(columns.last_column_id)))
        .Append(Update("set-current-schema", "schema-id", JsonValue::Int(-1)));
  }
  updates.Append(Update("add-snapshot", "snapshot", std::move(snapshot)))
      .Append(MoveMainBranch(metadata_, draft.id))
      .Append(Update("set-properties", "updates", std::move(properties)));
  if (moved()) updates.Append(Update("set-location", "location", JsonValue::String(files_.location())));
  RemoveSnapshots(ExpiredSnapshots(metadata_, now_ms, {retention_.snapshots_ms, /*adds=*/true, /*all=*/moved()}),
                  updates);
  return updates;
}

void Table::NoteRowTimes(std::int64_t now_ms, JsonValue& properties) const {
  if (!retention_.rows_ms) return;
  properties.Add(kRowTimesProperty, JsonValue::String(RowTimes(metadata_, *retention_.rows_ms, now_ms).Encode()));
}

Task<Status> Table::ExpireSnapshots() {
  LS_INVARIANT(exists_, "snapshots expire in a table that exists");
  const auto plan = [this, now_ms = ToMillis(runtime_.clock.Wall())] {
    JsonValue planned = JsonValue::Array();
    RemoveSnapshots(ExpiredSnapshots(metadata_, now_ms, {retention_.snapshots_ms, /*adds=*/false}), planned);
    if (planned.items.empty() || !retention_.rows_ms) return planned;
    JsonValue properties = JsonValue::Object();
    NoteRowTimes(now_ms, properties);
    planned.Append(Update("set-properties", "updates", std::move(properties)));
    return planned;
  };
  const JsonValue updates = co_await RunBlocking(runtime_, plan);
  if (updates.items.empty()) co_return OkStatus();
  co_return co_await Alter(catalog_->Commit(metadata_, updates));
}

}  // namespace lakestream::iceberg
