#include "iceberg/upkeep.h"

#include <algorithm>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/invariant.h"
#include "base/logging.h"
#include "base/try.h"
#include "iceberg/column_changes.h"
#include "iceberg/delete_files.h"
#include "iceberg/file_merge.h"
#include "iceberg/row_retention.h"
#include "runtime/wait.h"
#include "runtime/when_all.h"

namespace lakestream::iceberg {
namespace {

using EntryState = ManifestEntry::State;

constexpr std::int64_t kCommitsPerSweep = 32;
constexpr std::size_t kMaxFilesReadAtOnce = 32;
constexpr std::int64_t kMaxBytesReadAtOnce = std::int64_t{8} << 20;
constexpr std::int64_t kMinExpiryIntervalMs = 500;
constexpr std::int64_t kMaxExpiryIntervalMs = 3'600'000;

/// Passes each of `files` and its content to `take`. They are read side by side, since a day of history has thousands.
Status ReadEach(const Table& table, const std::vector<ManifestFile>& files,
                const std::function<Status(const ManifestFile&, ByteSpan)>& take) {
  for (std::size_t next = 0; next < files.size();) {
    std::vector<Task<Result<Buffer>>> reads;
    std::int64_t room = kMaxBytesReadAtOnce;
    for (std::size_t i = next; i < files.size() && reads.size() < kMaxFilesReadAtOnce && room > 0; ++i) {
      room -= std::clamp<std::int64_t>(files[i].bytes, 0, room);
      reads.push_back(table.Read(files[i].path));
    }
    for (const Result<Buffer>& content : Wait(WhenAll(table.runtime(), std::move(reads)))) {
      LS_TRY(content.status());
      LS_TRY(take(files[next++], content->span()));
    }
  }
  return OkStatus();
}

/// Deletes our files that no snapshot refers to. A file whose commit number is taken can never be committed, so this
/// needs no clock, and spares the files of every writer that can still succeed.
Status Sweep(const Table& table) {
  LS_INVARIANT(table.exists(), "a table that is not loaded refers to no file");
  if (!MayDeleteFiles(table.files(), table.metadata().properties())) return OkStatus();
  // A collision of hashes only keeps a file.
  std::unordered_set<std::size_t> referenced;
  const auto hash = [](std::string_view path) { return std::hash<std::string_view>()(BaseName(path)); };
  std::vector<ManifestFile> lists;
  for (const JsonValue& snapshot : table.metadata().snapshots()) {
    lists.emplace_back().path = Member(snapshot, "manifest-list").text;
    referenced.insert(hash(lists.back().path));
  }
  std::unordered_set<std::string> seen;
  std::vector<ManifestFile> manifests;
  LS_TRY(ReadEach(table, lists, [&](const ManifestFile& file, ByteSpan content) -> Status {
    LS_ASSIGN(ManifestList list, DecodeManifestList(content, file.path));
    for (ManifestFile& manifest : list.manifests) {
      if (seen.insert(manifest.path).second) manifests.push_back(std::move(manifest));
    }
    return OkStatus();
  }));
  LS_TRY(ReadEach(table, manifests, [&](const ManifestFile& manifest, ByteSpan content) {
    referenced.insert(hash(manifest.path));
    return DecodeManifest(content, manifest, [&](const ManifestEntry& entry) {
      if (entry.status != EntryState::kDeleted) referenced.insert(hash(entry.path));
    });
  }));
  const std::int64_t last_commit = table.last_commit();
  std::vector<std::string> garbage;
  const auto judge = [&](const ObjectInfo& file) {
    const bool dead = CommitOfFile(file.key).value_or(last_commit + 1) <= last_commit;
    if (dead && !referenced.contains(hash(file.key))) garbage.push_back(file.key);
  };
  // Not the whole folder, in which a user may have put another table.
  for (const char* prefix : {"data/lakestream-", "metadata/lakestream-"}) {
    LS_TRY(Wait(table.files().List(prefix, judge)));
  }
  return Wait(table.files().Delete(std::move(garbage)));
}

/// The entry of a removed file has its partition values, and from release 0.3.0 also its bounds. Only the snapshot that
/// removes the file needs the entry, but an idle table or a sealed manifest would keep it.
Status ForgetRemovedFiles(Table& table) {
  LS_ASSIGN(const std::vector<ManifestFile> manifests, Wait(table.CurrentManifests()));
  SnapshotDraft draft = table.NewSnapshot(/*replaces=*/true);
  for (const ManifestFile& manifest : manifests) {
    if (manifest.deleted_files == 0 || !CommitOfFile(manifest.path)) continue;
    std::vector<ManifestEntry> kept;
    bool has_values = false;
    LS_TRY(table.ReadManifest(manifest, [&](ManifestEntry entry) {
      if (std::exchange(entry.status, EntryState::kExisting) != EntryState::kDeleted) {
        kept.push_back(std::move(entry));
      } else if (!entry.partition.empty() || (!entry.deletes && !entry.stats.columns.empty())) {
        has_values = true;
      }
    }));
    if (!has_values) continue;
    LS_TRY(table.WriteManifests(std::move(kept), !IsOpenManifest(manifest), draft));
    draft.removed.insert(manifest.path);
  }
  return draft.removed.empty() ? OkStatus() : Wait(table.Commit(draft, table.checkpoint()));
}

std::int64_t OldestSnapshot(const Table& table) {
  const std::vector<JsonValue>& snapshots = table.metadata().snapshots();
  const auto sequence = [](const JsonValue& snapshot) { return Member(snapshot, "sequence-number").integer; };
  return snapshots.empty() ? 0 : Member(*std::ranges::min_element(snapshots, {}, sequence), "snapshot-id").integer;
}

}  // namespace

Status Relocate(Table& table) {
  LS_INVARIANT(table.exists(), "a table is loaded before it is relocated");
  if (!table.moved()) return OkStatus();
  LS_ASSIGN(const std::vector<ManifestFile> manifests, Wait(table.CurrentManifests()));
  const bool foreign =
      Member(table.metadata().json, "refs").members.size() > 1 ||
      std::ranges::any_of(manifests, [](const ManifestFile& each) { return !CommitOfFile(each.path); });
  if (foreign) {
    return Unimplemented("the table was moved after another engine changed it; move it back")
        .With("expected", table.metadata().location())
        .With("found", table.files().location());
  }
  SnapshotDraft draft = table.NewSnapshot(/*replaces=*/true);
  for (const ManifestFile& manifest : manifests) {
    if (manifest.content != 0) continue;
    LS_ASSIGN(std::vector<ManifestEntry> entries, LiveRows(table).Files(manifest));
    for (ManifestEntry& entry : entries) {
      LS_ASSIGN(const std::string name, table.NameOf(entry.path));
      entry.path = table.files().UriOf(name);
      // Its snapshot expires now.
      entry.snapshot_id = draft.id;
    }
    LS_TRY(table.WriteManifests(std::move(entries), !IsOpenManifest(manifest), draft));
    draft.removed.insert(manifest.path);
  }
  LS_TRY(AlignDeletes(table, draft));
  return Wait(table.Commit(draft, table.checkpoint()));
}

bool TableUpkeep::ExpiryDue(const Table& table) const {
  const TableRetention& retention = table.retention();
  return retention != TableRetention() && (retention != retention_ || table.runtime().Now() >= next_expiry_);
}

Result<bool> TableUpkeep::Expire(Table& table) {
  if (table.retention().rows_ms) {
    LS_ASSIGN(const bool more, RemoveExpiredRows(table));
    if (more) {
      next_expiry_ = MonotonicTime::min();
      return true;
    }
  }
  // Commits expire snapshots and lead to sweeps, but an idle table has none.
  if (std::exchange(expiry_commit_, table.last_commit()) != table.last_commit()) return false;
  LS_TRY(Wait(table.ExpireSnapshots()));
  if (OldestSnapshot(table) == swept_oldest_) return false;
  LS_TRY(Sweep(table));
  swept_oldest_ = OldestSnapshot(table);
  return false;
}

Result<bool> TableUpkeep::Run(Table& table, bool thorough) {
  const bool expires = ExpiryDue(table);
  if (expires) {
    retention_ = table.retention();
    std::int64_t interval_ms = kMaxExpiryIntervalMs;
    for (const std::optional<std::int64_t> ms : {retention_.rows_ms, retention_.snapshots_ms, retention_.purge_ms}) {
      if (ms) interval_ms = std::clamp(RetentionWindowMs(*ms), kMinExpiryIntervalMs, interval_ms);
    }
    next_expiry_ = table.runtime().Now() + std::chrono::milliseconds(interval_ms);
  }
  if (thorough || !table.exists()) LS_TRY(Wait(table.Refresh()));
  if (!table.exists()) return false;
  const auto run = [&]() -> Status {
    const bool resumed = std::exchange(more_, false);
    LS_TRY(Relocate(table));
    LS_TRY(ConvertAfterRollback(table, file_bytes_));
    if (thorough) LS_TRY(Wait(table.catalog().Repair(table.metadata())));
    const std::int64_t commit = table.last_commit();
    // A failed merge must not stop the sweep, which may free the space that it lacks.
    const Result<bool> merged =
        MergeManifests(table, file_bytes_, thorough || resumed || (expires && retention_.purge_ms));
    more_ = merged.ok() && *merged;
    if (!swept_commit_) swept_commit_ = (commit - 1) / kCommitsPerSweep * kCommitsPerSweep;
    // A sweep reads every snapshot and manifest, so a large table is swept less often.
    const JsonValue* const snapshot = table.metadata().current_snapshot();
    const std::int64_t files =
        snapshot == nullptr ? 0 : NumberIn(Member(*snapshot, "summary"), "total-data-files").value_or(0);
    const auto interval =
        std::max<std::int64_t>({kCommitsPerSweep, files / 20, std::ssize(table.metadata().snapshots()) / 4});
    if (table.exists() && (thorough || commit - *swept_commit_ >= interval)) {
      swept_commit_ = commit;
      // The snapshots of an idle upsert table would keep its deleted rows.
      if (thorough && table.checkpoint().upsert) LS_TRY(Wait(table.ExpireSnapshots()));
      LS_TRY(Sweep(table));
    }
    if (expires && table.exists()) {
      LS_ASSIGN(const bool more, Expire(table));
      more_ |= more;
    }
    LS_TRY(merged.status());
    const bool purges = (thorough || expires) && table.exists() && table.checkpoint().upsert;
    return purges ? ForgetRemovedFiles(table) : OkStatus();
  };
  const Status status = run();
  if (status.ok()) return more_;
  if (status.code() == StatusCode::kAlreadyExists) return false;
  if (status.code() != StatusCode::kNotFound) return status;
  // Another writer may have expired what was being read.
  const std::string version = table.metadata().file;
  LS_TRY(Wait(table.Refresh()));
  if (table.exists() && table.metadata().file == version) return status;
  return false;
}

}  // namespace lakestream::iceberg
