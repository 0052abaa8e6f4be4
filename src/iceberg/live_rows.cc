#include "iceberg/live_rows.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "export/table/column_rewrite.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr std::size_t kMaxPositionBytes = std::size_t{32} << 20;

}  // namespace

Status LiveRows::LoadDeletes(const std::vector<ManifestFile>& manifests) {
  for (const ManifestFile& manifest : manifests) {
    if (manifest.content == 0) continue;
    LS_ASSIGN(const std::vector<ManifestEntry> files, Files(manifest));
    for (const ManifestEntry& file : files) {
      compared_fields_.insert(file.equality_ids.begin(), file.equality_ids.end());
      if (file.equality_ids.empty()) LS_TRY(LoadPositions(file).With("file", file.path));
    }
  }
  for (auto& [file, rows] : positions_) std::ranges::sort(rows);
  return OkStatus();
}

Status LiveRows::LoadPositions(const ManifestEntry& file) {
  const auto add = [this](std::string_view path, std::int64_t row) {
    auto place = positions_.find(path);
    if (place == positions_.end()) {
      place = positions_.try_emplace(std::string(path)).first;
      position_bytes_ += sizeof(*place) + path.size();
    }
    place->second.push_back(row);
    position_bytes_ += sizeof(row);
  };
  LS_ASSIGN(const std::unique_ptr<TableFileStream> stream, Open(file));
  return stream->Read([&](const RowBlock& block) -> Status {
    LS_TRY(ReadPositionDeletes(block, add));
    if (position_bytes_ <= kMaxPositionBytes) return OkStatus();
    return Unimplemented("the table has more than 4 million position deletes; compact it with your engine");
  });
}

Result<std::vector<ManifestEntry>> LiveRows::Files(const ManifestFile& manifest) const {
  std::vector<ManifestEntry> files;
  LS_TRY(table_.ReadManifest(manifest, [&files](ManifestEntry entry) {
    using State = ManifestEntry::State;
    if (std::exchange(entry.status, State::kExisting) != State::kDeleted) files.push_back(std::move(entry));
  }));
  return files;
}

Result<std::unique_ptr<TableFileStream>> LiveRows::Open(const ManifestEntry& file) const {
  if (!file.parquet) return Unimplemented("a file of the table is not in Parquet");
  LS_ASSIGN(const std::string name, table_.NameOf(file.path));
  const TableFiles& files = table_.files();
  const auto read = [&files, key = files.KeyOf(name)](std::int64_t offset, std::int64_t bytes) -> Result<Buffer> {
    const ByteRange range{static_cast<std::uint64_t>(offset), static_cast<std::uint64_t>(bytes)};
    return Wait(files.store->objects().Get(files.context, key, range));
  };
  return TableFileStream::Open(file.stats.bytes, read);
}

Status LiveRows::Read(const ManifestEntry& file, TableFileStream& stream,
                      const std::function<Status(RowBlock)>& take) const {
  const auto found = positions_.find(file.path);
  std::span<const std::int64_t> deleted;
  if (found != positions_.end()) deleted = found->second;
  std::int64_t read = 0;
  LS_TRY(stream.Read([&](RowBlock block) -> Status {
    const std::int64_t first = std::exchange(read, read + block.counts.rows);
    std::vector<RowRun> kept;
    std::int64_t next = first;
    for (; !deleted.empty() && deleted.front() < read; deleted = deleted.subspan(1)) {
      if (deleted.front() > next) kept.push_back({next - first, deleted.front() - next});
      next = std::max(next, deleted.front() + 1);
    }
    if (next < read) kept.push_back({next - first, read - next});
    if (kept.empty()) return OkStatus();
    LS_ASSIGN(block, TakeRows(block, kept));
    return take(std::move(block));
  }));
  return read == file.stats.rows ? OkStatus()
                                 : Corrupt("a data file has another number of rows than its manifest says");
}

}  // namespace lakestream::iceberg
