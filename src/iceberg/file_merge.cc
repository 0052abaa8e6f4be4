#include "iceberg/file_merge.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <tuple>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/try.h"
#include "iceberg/data_writer.h"
#include "iceberg/delete_files.h"
#include "iceberg/row_retention.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

using FileState = ManifestEntry::State;

constexpr std::size_t kManifestsPerMerge = 10;
constexpr std::int64_t kMaxManifestBytesPerMerge = std::int64_t{4} << 20;
constexpr std::int64_t kMaxSmallFileBytes = std::int64_t{16} << 20;
constexpr std::int64_t kTinyFileBytes = 64 << 10;
// Files that compress very well are small on disk but not in memory.
constexpr std::size_t kMaxSmallFileRowGroups = 8;
constexpr std::size_t kMaxFilesPerMerge = 256;
constexpr std::size_t kKeyColumn = 3;
/// A file is rewritten once one in so many of its rows is deleted.
constexpr std::int64_t kRowsPerDeletedRow = 5;

/// Whether a data file must be written again without its deleted rows. `live` is null unless the table has upserts.
bool IsDue(const ManifestEntry& file, const LiveRows* live) {
  const std::int64_t deleted = live == nullptr ? 0 : live->DeletedIn(file).Count();
  return deleted > 0 && (deleted * kRowsPerDeletedRow >= file.stats.rows || live->IsOverdue(file));
}

bool IsSmall(const ManifestEntry& file, std::int64_t file_bytes) {
  const FileStats& stats = file.stats;
  // Only a file with oversized records has no statistics for its keys.
  return stats.bytes < std::min(file_bytes / 8, kMaxSmallFileBytes) &&
         stats.row_group_offsets.size() <= kMaxSmallFileRowGroups && stats.columns.size() > kKeyColumn &&
         stats.columns[kKeyColumn].nulls;
}

/// Narrows the small files of one partition to those that are worth merging. A file is rewritten only along with
/// enough other bytes, so a row is copied a few times at most. A period that has `ended` gets few more files.
void ChooseMerge(std::vector<ManifestEntry*>& files, bool ended, std::int64_t file_bytes) {
  std::ranges::sort(files, {}, [](const ManifestEntry* file) { return file->stats.bytes; });
  std::int64_t sum = 0;
  std::size_t chosen = 0;
  for (std::size_t i = 0; i < std::min(files.size(), kMaxFilesPerMerge) && sum < file_bytes; ++i) {
    const std::int64_t bytes = files[i]->stats.bytes;
    if (bytes <= kTinyFileBytes || (ended ? bytes <= 4 * sum : 3 * bytes <= sum)) chosen = i + 1;
    sum += bytes;
  }
  files.resize(chosen >= (ended ? 2U : 4U) ? chosen : 0);
  std::ranges::sort(files, {}, [](const ManifestEntry* file) { return BaseName(file->path); });
}

bool HasEnded(const Table& table, const TablePartition& partition) {
  const JsonValue* const spec = table.metadata().FindSpec(partition.spec_id);
  const std::optional<std::int64_t> end = spec == nullptr ? std::nullopt : PartitionEnd(*spec, partition.key);
  return end && *end <= ToMillis(table.runtime().clock.Wall());
}

Status CopyRows(const Table& table, const std::vector<ManifestEntry*>& files, const TablePartition& partition,
                const LiveRows* live, DataWriter& writer) {
  const auto write = [&](RowBlock block) { return writer.Write(partition, std::move(block)); };
  std::int64_t rows = 0;
  for (const ManifestEntry* const file : files) {
    if (live == nullptr) {
      LS_ASSIGN(const Buffer bytes, Wait(table.Read(file->path)));
      LS_TRY(ReadTableFile(bytes, write).With("file", file->path));
    } else {
      LS_ASSIGN(const std::unique_ptr<TableFileStream> stream, live->Open(*file));
      LS_TRY(live->Read(*file, *stream, write).With("file", file->path));
      rows -= live->DeletedIn(*file).Count();
    }
    rows += file->stats.rows;
  }
  LS_TRY(writer.Close());
  for (const ManifestEntry& file : writer.files()) rows -= file.stats.rows;
  if (rows == 0) return OkStatus();
  return Corrupt("data files have other numbers of rows than their manifests say").With("file", files[0]->path);
}

/// Files with the same one have the same columns. Another engine's are not known to.
std::string SuffixOfMerge(const ManifestEntry& file) {
  if (CommitOfFile(file.path)) return file.path.substr(file.path.rfind('-'));
  return fmt::format("-w{:016x}.parquet", std::hash<std::string>()(file.path));
}

/// As ChooseMerge, but adds the files that are due, up to the size of one.
void ChooseMergeOrPurge(std::vector<ManifestEntry*>& files, bool ended, std::int64_t file_bytes, const LiveRows* live) {
  const std::vector<ManifestEntry*> all = files;
  std::erase_if(files, [file_bytes](const ManifestEntry* file) { return !IsSmall(*file, file_bytes); });
  ChooseMerge(files, ended, file_bytes);
  std::int64_t bytes = 0;
  for (ManifestEntry* const file : all) {
    if (bytes >= file_bytes || files.size() >= kMaxFilesPerMerge) break;
    if (!IsDue(*file, live) || std::ranges::count(files, file) > 0) continue;
    files.push_back(file);
    bytes += file->stats.bytes;
  }
}

/// Marks the merged files as deleted and adds their replacements. Returns true if it left some for later.
Result<bool> MergeFiles(const Table& table, std::int64_t file_bytes, const LiveRows* live,
                        std::vector<ManifestEntry>& entries) {
  std::optional<RowTimes> times;
  if (const std::optional<std::int64_t> rows_ms = table.retention().rows_ms) {
    times.emplace(table.metadata(), *rows_ms, ToMillis(table.runtime().clock.Wall()));
  }
  std::map<std::tuple<TablePartition, std::string, std::int64_t>, std::vector<ManifestEntry*>> groups;
  for (ManifestEntry& file : entries) {
    const bool due = IsDue(file, live);
    if (!due && (!IsSmall(file, file_bytes) || !CommitOfFile(file.path))) continue;
    const std::int64_t window = times ? times->WindowOf(file.sequence.value_or(0)) : 0;
    groups[{{file.spec_id, file.partition}, SuffixOfMerge(file), window}].push_back(&file);
  }
  std::vector<ManifestEntry> added;
  std::size_t read_files = 0;
  std::int64_t read_bytes = 0;
  bool more = false;
  for (auto& [group, files] : groups) {
    const TablePartition& partition = std::get<0>(group);
    ChooseMergeOrPurge(files, HasEnded(table, partition), file_bytes, live);
    if (files.empty()) continue;
    more = read_files >= kMaxFilesPerMerge || read_bytes >= file_bytes;
    if (more) break;
    DataWriter writer(table, std::get<1>(group), 2 * file_bytes);
    const Status copied = CopyRows(table, files, partition, live, writer);
    if (copied.code() == StatusCode::kCorrupt || copied.code() == StatusCode::kNotFound) {
      // The other partitions and the manifests must still be merged.
      LogMessage(LogLevel::kWarning, "cannot merge files of a table; run fsck", copied);
      continue;
    }
    LS_TRY(copied);
    std::optional<std::int64_t> newest;
    for (ManifestEntry* const file : files) {
      file->status = FileState::kDeleted;
      read_bytes += file->stats.bytes;
      newest = std::max(newest, file->sequence);
    }
    // The sequence number gives the rows' age.
    for (ManifestEntry& file : writer.files()) file.sequence = times ? newest : std::nullopt;
    read_files += files.size();
    std::ranges::move(writer.files(), std::back_inserter(added));
  }
  std::ranges::move(added, std::back_inserter(entries));
  return more || read_files >= kMaxFilesPerMerge || read_bytes >= file_bytes;
}

/// Whether a merge takes a manifest that is not open, in order to rewrite one of its `files`.
bool HasDueFile(const Table& table, const ManifestFile& manifest, const std::vector<ManifestEntry>& files,
                const LiveRows* live) {
  const JsonValue* const spec = table.metadata().FindSpec(manifest.spec_id);
  return spec != nullptr && PartitionTypes(*spec, table.metadata().schema()) &&
         std::ranges::all_of(files, &ManifestEntry::parquet) &&
         std::ranges::any_of(files, [live](const ManifestEntry& file) { return IsDue(file, live); });
}

}  // namespace

Result<bool> MergeManifests(Table& table, std::int64_t file_bytes, bool thorough) {
  LS_ASSIGN(const std::vector<ManifestFile> all, Wait(table.CurrentManifests()));
  const auto count = [&all](bool deletes) {
    return static_cast<std::size_t>(std::ranges::count_if(all, [deletes](const ManifestFile& each) {
      return (each.content != 0) == deletes && (deletes || IsOpenManifest(each));
    }));
  };
  const bool upsert = table.checkpoint().upsert.has_value();
  if (!thorough && count(false) < kManifestsPerMerge && (!upsert || count(true) < kDeleteManifestsPerMerge)) {
    return false;
  }
  LiveRows rows(table);
  if (upsert) LS_TRY(rows.LoadDeletes(all));
  // Equality deletes apply by sequence numbers, which a merge would mix.
  const LiveRows* const live = upsert && rows.compared_fields().empty() ? &rows : nullptr;

  SnapshotDraft draft = table.NewSnapshot(/*replaces=*/true);
  std::vector<ManifestEntry> entries;
  std::int64_t manifest_bytes = 0;
  bool more = false;
  for (auto oldest = all.rbegin(); oldest != all.rend(); ++oldest) {
    const bool open = IsOpenManifest(*oldest);
    // With `live`, AlignDeletes merges the manifests of deletes.
    if (live == nullptr ? !open : oldest->content != 0) continue;
    LS_ASSIGN(std::vector<ManifestEntry> files, rows.Files(*oldest));
    if (!open && !HasDueFile(table, *oldest, files, live)) continue;
    more = manifest_bytes >= kMaxManifestBytesPerMerge && draft.removed.size() > 1;
    if (more) break;
    std::ranges::move(files, std::back_inserter(entries));
    manifest_bytes += oldest->bytes;
    draft.removed.insert(oldest->path);
  }
  // Delete files refer to rows by their files and positions.
  LS_ASSIGN(const bool unmerged,
            live == nullptr && count(true) > 0 ? false : MergeFiles(table, file_bytes, live, entries));
  const bool merged = std::ranges::count(entries, FileState::kDeleted, &ManifestEntry::status) > 0;
  if (merged || count(false) >= kManifestsPerMerge) {
    LS_TRY(table.WriteManifests(std::move(entries), !unmerged, draft));
  } else {
    draft.removed.clear();
  }
  if (live != nullptr) LS_TRY(AlignDeletes(table, draft, live));
  if (draft.removed.empty()) return false;
  LS_TRY(Wait(table.Commit(draft, table.checkpoint())));
  return unmerged || more;
}

}  // namespace lakestream::iceberg
