#include "iceberg/live_rows.h"

#include <algorithm>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "export/table/column_rewrite.h"
#include "model/topic_config_table.h"
#include "runtime/wait.h"

namespace lakestream::iceberg {
namespace {

constexpr std::size_t kMaxPositionBytes = std::size_t{256} << 20;
/// The most that one takes in a bitmap.
constexpr std::size_t kBytesPerPosition = 2;

/// Our own files have unique names, which stay when the table moves.
std::string_view IdentityOfFile(std::string_view path) { return CommitOfFile(path) ? BaseName(path) : path; }

std::int64_t TimeOfDeleteFile(std::string_view path) {
  const std::string_view suffix = CommitOfFile(path) ? path.substr(path.rfind('-') + 1) : "";
  return suffix.starts_with('d') ? LeadingNumber<std::int64_t>(suffix.substr(1)) : 0;
}

/// For an upsert table without a topic that says otherwise.
std::int64_t DefaultPurgeMs() {
  static const std::int64_t kMs =
      model::ConfigInteger(model::FindTopicConfig("lakestream.table.purge.ms")->default_value);
  return kMs;
}

}  // namespace

Status LiveRows::LoadDeletes(const std::vector<ManifestFile>& manifests) {
  // An upsert table needs its deletes for every commit, and also to get rid of them, so it may have one for each row.
  // Bitmaps then take about a bit for each row.
  max_position_bytes_ = kMaxPositionBytes;
  for (const ManifestFile& manifest : manifests) {
    if (manifest.content != 0 || !table_.checkpoint().upsert) continue;
    max_position_bytes_ += kBytesPerPosition * static_cast<std::size_t>(manifest.added_rows + manifest.existing_rows);
  }
  for (const ManifestFile& manifest : manifests) {
    if (manifest.content == 0) continue;
    LS_ASSIGN(const std::vector<ManifestEntry> files, Files(manifest));
    for (const ManifestEntry& file : files) {
      compared_fields_.insert(file.equality_ids.begin(), file.equality_ids.end());
      if (file.equality_ids.empty()) LS_TRY(LoadPositions(file).With("file", file.path));
    }
  }
  return OkStatus();
}

Status LiveRows::LoadPositions(const ManifestEntry& file) {
  std::string last_path;
  OffsetSet* last = nullptr;
  const auto add = [&](std::string_view path, std::int64_t row) {
    if (last == nullptr || path != last_path) {
      const auto [place, added] = positions_.try_emplace(std::string(IdentityOfFile(last_path = path)));
      position_bytes_ += added ? sizeof(*place) + path.size() : 0;
      place->second.since_ms = std::min(place->second.since_ms, TimeOfDeleteFile(file.path));
      last = &place->second.rows;
    }
    if (row >= 0 && row < INT32_MAX) last->Add(Offset(row), Offset(row + 1));
    position_bytes_ += kBytesPerPosition;
  };
  LS_ASSIGN(const std::unique_ptr<TableFileStream> stream, Open(file));
  return stream->Read([&](const RowBlock& block) -> Status {
    LS_TRY(ReadPositionDeletes(block, add));
    if (position_bytes_ <= max_position_bytes_) return OkStatus();
    return Unimplemented("the table has more than 130 million position deletes; compact it with your engine");
  });
}

const LiveRows::Deletes& LiveRows::DeletesOf(const ManifestEntry& file) const {
  static const Deletes kNone;
  const auto found = positions_.find(IdentityOfFile(file.path));
  return found == positions_.end() ? kNone : found->second;
}

const OffsetSet& LiveRows::DeletedIn(const ManifestEntry& file) const { return DeletesOf(file).rows; }

std::int64_t LiveRows::DeletedSinceMs(const ManifestEntry& file) const { return DeletesOf(file).since_ms; }

bool LiveRows::IsOverdue(const ManifestEntry& file) const {
  const std::int64_t purge_ms = table_.retention().purge_ms.value_or(DefaultPurgeMs());
  return DeletedSinceMs(file) <= ToMillis(table_.runtime().clock.Wall()) - purge_ms;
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

Status LiveRows::Read(const ManifestEntry& file, TableFileStream& stream, const std::function<Status(RowBlock)>& take,
                      std::span<const int> only) const {
  const OffsetSet& deleted = DeletedIn(file);
  std::int64_t read = 0;
  const auto take_live = [&](RowBlock block) -> Status {
    const std::int64_t first = std::exchange(read, read + block.counts.rows);
    std::vector<RowRun> kept;
    for (std::int64_t row = first; row < read; ++row) {
      if (!deleted.Contains(Offset(row))) AddToRuns(row - first, kept);
    }
    if (kept.empty()) return OkStatus();
    LS_ASSIGN(block, TakeRows(block, kept));
    return take(std::move(block));
  };
  LS_TRY(stream.Read(take_live, only));
  return read == file.stats.rows ? OkStatus()
                                 : Corrupt("a data file has another number of rows than its manifest says");
}

}  // namespace lakestream::iceberg
