#include "iceberg/delete_files.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string>
#include <utility>

#include "base/try.h"
#include "export/export_target.h"
#include "export/table/row_keys.h"
#include "iceberg/data_writer.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr std::size_t kPositionsPerBlock = 8192;
/// Whenever the manifests of deletes are written again, a data file with this many delete files gets one instead.
constexpr std::size_t kDeleteFilesPerMerge = 4;

/// The path of the only data file that a delete file is for. Empty if its bounds allow several.
std::string DataFileOf(const ManifestEntry& deletes) {
  const std::vector<ColumnStats>& columns = deletes.stats.columns;
  const auto paths = std::ranges::find(columns, kDeletePathFieldId, &ColumnStats::id);
  return paths != columns.end() && paths->lower == paths->upper ? paths->lower.value_or("") : "";
}

struct FileDeletes {
  ManifestEntry data;
  std::int64_t deleted = 0;  ///< rows of `data`; 0 if it is gone
  std::vector<ManifestEntry> files;
  std::int64_t listed = 0;  ///< rows of `files`
};

}  // namespace

Result<std::vector<ManifestEntry>> WriteDeleteFiles(const Table& table, const std::vector<DeletedRows>& rows) {
  std::vector<ManifestEntry> written;
  for (const auto& [file, positions, since_ms] : rows) {
    DataWriter writer(table, DeleteFileSuffix(since_ms), kDefaultExportFileBytes);
    std::vector<std::int64_t> block;
    for (std::int64_t row = 0; row < file->stats.rows; ++row) {
      if (positions->Contains(Offset(row))) block.push_back(row);
      if (block.empty() || (block.size() < kPositionsPerBlock && row + 1 < file->stats.rows)) continue;
      LS_ASSIGN(RowBlock deletes, MakePositionDeletes(file->path, std::exchange(block, {})));
      LS_TRY(writer.Write(TablePartition{file->spec_id, file->partition}, std::move(deletes)));
    }
    LS_TRY(writer.Close());
    for (ManifestEntry& deletes : writer.files()) {
      deletes.deletes = true;
      // Some readers apply all positions to every data file within the bounds, so these must not be shortened.
      ColumnStats& paths = deletes.stats.columns.front();
      paths.lower = paths.upper = file->path;
      written.push_back(std::move(deletes));
    }
  }
  return written;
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
  std::map<std::string, FileDeletes> by_path;
  std::vector<std::string> delete_manifests;
  for (const ManifestFile& manifest : manifests) {
    if (manifest.content != 0) delete_manifests.push_back(manifest.path);
    LS_ASSIGN(std::vector<ManifestEntry> files, live.Files(manifest));
    for (ManifestEntry& file : files) {
      if (file.deletes) {
        FileDeletes& own = by_path[DataFileOf(file)];
        own.listed += file.stats.rows;
        own.files.push_back(std::move(file));
      } else if (const std::int64_t deleted = live.DeletedIn(file).Count(); deleted > 0) {
        FileDeletes& own = by_path[file.path];
        own.deleted = deleted;
        own.data = std::move(file);
      }
    }
  }
  // Release 0.3.0 and other engines write delete files that are for several data files.
  const bool rewrite_all = table.moved() || by_path.contains("");
  const auto aligned = [](const auto& each) { return each.second.listed == each.second.deleted; };
  if (!rewrite_all && delete_manifests.size() < kDeleteManifestsPerMerge && std::ranges::all_of(by_path, aligned)) {
    return OkStatus();
  }
  std::vector<ManifestEntry> entries;
  std::vector<DeletedRows> rows;
  for (auto& [path, own] : by_path) {
    if (rewrite_all || own.listed != own.deleted || own.files.size() >= kDeleteFilesPerMerge) {
      for (ManifestEntry& file : own.files) file.status = ManifestEntry::State::kDeleted;
      if (own.deleted > 0) rows.push_back({&own.data, &live.DeletedIn(own.data), live.DeletedSinceMs(own.data)});
    }
    std::ranges::move(own.files, std::back_inserter(entries));
  }
  LS_ASSIGN(std::vector<ManifestEntry> written, WriteDeleteFiles(table, rows));
  std::ranges::move(written, std::back_inserter(entries));
  draft.removed.insert(delete_manifests.begin(), delete_manifests.end());
  return table.WriteManifests(std::move(entries), /*settled=*/false, draft);
}

}  // namespace lakestream::iceberg
