#include "iceberg/delete_files.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

#include "base/try.h"
#include "export/export_target.h"
#include "export/table/row_keys.h"
#include "iceberg/data_writer.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr std::size_t kPositionsPerBlock = 8192;

/// The files of one partition that have deleted rows, and its delete files.
struct PartitionDeletes {
  std::vector<ManifestEntry> data;
  std::vector<ManifestEntry> deletes;
  std::int64_t surplus = 0;  ///< deletes that are repeated, or whose file is gone
};

Status RewriteDeletes(const Table& table, const LiveRows& live, PartitionDeletes& partition,
                      std::vector<ManifestEntry>& added) {
  for (ManifestEntry& file : partition.deletes) file.status = ManifestEntry::State::kDeleted;
  // Apart, or the files that have just been purged would be overdue again with their next delete.
  for (const bool overdue : {true, false}) {
    std::vector<DeletedRows> rows;
    std::int64_t since_ms = INT64_MAX;
    for (const ManifestEntry& file : partition.data) {
      if (live.IsOverdue(file) != overdue) continue;
      rows.push_back({&file, &live.DeletedIn(file)});
      since_ms = std::min(since_ms, live.DeletedSinceMs(file));
    }
    LS_ASSIGN(std::vector<ManifestEntry> written, WriteDeleteFiles(table, std::move(rows), since_ms));
    std::ranges::move(written, std::back_inserter(added));
  }
  return OkStatus();
}

}  // namespace

Result<std::vector<ManifestEntry>> WriteDeleteFiles(const Table& table, std::vector<DeletedRows> rows,
                                                    std::int64_t since_ms) {
  std::ranges::sort(rows, {}, [](const DeletedRows& each) {
    return std::tie(each.file->spec_id, each.file->partition, each.file->path);
  });
  DataWriter writer(table, DeleteFileSuffix(since_ms), kDefaultExportFileBytes);
  for (const auto& [file, positions] : rows) {
    std::vector<std::int64_t> block;
    for (std::int64_t row = 0; row < file->stats.rows; ++row) {
      if (positions->Contains(Offset(row))) block.push_back(row);
      if (block.empty() || (block.size() < kPositionsPerBlock && row + 1 < file->stats.rows)) continue;
      LS_ASSIGN(RowBlock deletes, MakePositionDeletes(file->path, std::exchange(block, {})));
      LS_TRY(writer.Write(TablePartition{file->spec_id, file->partition}, std::move(deletes)));
    }
  }
  LS_TRY(writer.Close());
  for (ManifestEntry& file : writer.files()) file.deletes = true;
  return std::move(writer.files());
}

Status AlignDeletes(const Table& table, SnapshotDraft& draft, const LiveRows* loaded) {
  if (!table.checkpoint().upsert) return OkStatus();
  LS_ASSIGN(std::vector<ManifestFile> manifests, Wait(table.CurrentManifests()));
  LiveRows own(table);
  if (loaded == nullptr) LS_TRY(own.LoadDeletes(manifests));
  const LiveRows& live = loaded == nullptr ? own : *loaded;
  if (!live.compared_fields().empty()) return OkStatus();

  std::erase_if(manifests, [&draft](const ManifestFile& each) { return draft.removed.contains(each.path); });
  manifests.insert(manifests.end(), draft.added.begin(), draft.added.end());
  std::map<TablePartition, PartitionDeletes> partitions;
  std::vector<std::string> delete_manifests;
  for (const ManifestFile& manifest : manifests) {
    if (manifest.content != 0) delete_manifests.push_back(manifest.path);
    LS_ASSIGN(std::vector<ManifestEntry> files, live.Files(manifest));
    for (ManifestEntry& file : files) {
      const std::int64_t deleted = file.deletes ? 0 : live.DeletedIn(file).Count();
      if (!file.deletes && deleted == 0) continue;
      PartitionDeletes& partition = partitions[{file.spec_id, file.partition}];
      partition.surplus += file.deletes ? file.stats.rows : -deleted;
      (file.deletes ? partition.deletes : partition.data).push_back(std::move(file));
    }
  }
  std::vector<ManifestEntry> entries;
  bool changed = delete_manifests.size() >= kDeleteFilesPerMerge;
  for (auto& [key, partition] : partitions) {
    if (table.moved() || partition.surplus != 0 || partition.deletes.size() >= kDeleteFilesPerMerge) {
      changed = true;
      LS_TRY(RewriteDeletes(table, live, partition, entries));
    }
    std::ranges::move(partition.deletes, std::back_inserter(entries));
  }
  if (!changed && !table.moved()) return OkStatus();
  draft.removed.insert(delete_manifests.begin(), delete_manifests.end());
  return table.WriteManifests(std::move(entries), /*settled=*/false, draft);
}

}  // namespace lakestream::iceberg
