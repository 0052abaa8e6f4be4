#include "log/space/reserve.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <string>

#include "format/collection_records.h"
#include "format/entry_index.h"
#include "format/index_key.h"

namespace lakestream {
namespace {

constexpr Room kMaxFloor{std::int64_t{32} << 20, 128};
constexpr std::int64_t kFloorDivisor = 16;
/// Compaction spools what does not fit into this much memory.
constexpr std::int64_t kUnspooledBytes = std::int64_t{128} << 20;
/// A file and a companion for the range and for the last record, and up to two directories.
constexpr std::int64_t kFilesPerLog = 6;
constexpr std::int64_t kIndexRecordsPerFile = 1000;
/// Copies of the pages that are deleted, and the collector's candidate records.
constexpr std::int64_t kMetadataBytesPerIndexRecord = 256;

}  // namespace

Task<Backlog> MeasureBacklog(MetadataStore& meta, OpContext context) {
  const KeyBounds keys = MarkedIndexKeys();
  const KeyRange range{std::nullopt, keys.first, keys.end};
  Backlog backlog;
  std::optional<LogId> last_log;
  for (std::optional<std::string> cursor = ""; cursor;) {
    Result<ScanPage> page = co_await meta.Scan(context, range, *cursor, 2000);
    if (!page.ok()) break;
    for (const MetadataRecord& record : page->records) {
      const Result<IndexKey> key = IndexKey::Decode(record.key);
      const Result<EntryIndexValue> index = DecodeEntryIndex(record.value.span(), record.key);
      if (!key.ok() || !index.ok() || index->file_type != FileType::kRaw) continue;
      backlog.bytes += std::min(index->entry_size_bytes, kMaxBacklog.bytes);
      ++backlog.index_records;
      if (last_log != key->log) ++backlog.logs;
      last_log = key->log;
    }
    cursor = std::move(page->next);
  }
  co_return backlog;
}

Room FloorOf(const Volume& volume) {
  return Room{std::min(kMaxFloor.bytes, volume.bytes / kFloorDivisor),
              std::min(kMaxFloor.inodes, volume.inodes / kFloorDivisor)};
}

Room ReserveOf(const Volume& volume, const Backlog& backlog) {
  const std::int64_t bytes = std::min(backlog.bytes, kMaxBacklog.bytes);
  const std::int64_t records = std::min(backlog.index_records, kMaxBacklog.index_records);
  const Room floor = FloorOf(volume);
  Room reserve{2 * floor.bytes, 2 * floor.inodes};
  // Stores usually share a volume, so the compacted root's reserve includes the metadata's.
  if (volume.store != Volume::Store::kWal) reserve.bytes += records * kMetadataBytesPerIndexRecord;
  if (volume.store == Volume::Store::kCompacted) {
    const std::int64_t files = std::min(backlog.logs, kMaxBacklog.logs) * kFilesPerLog + records / kIndexRecordsPerFile;
    const std::int64_t block_bytes = std::min<std::int64_t>(volume.block_bytes, 4096);
    reserve.bytes += bytes + std::max<std::int64_t>(0, bytes - kUnspooledBytes) + files * block_bytes;
    if (volume.inodes > 0) reserve.inodes += files;
  }
  return reserve;
}

Room RoomBeyond(const Volume& volume, const Room& kept) {
  return Room{volume.free_bytes - kept.bytes,
              volume.inodes > 0 ? volume.free_inodes - kept.inodes : std::numeric_limits<std::int32_t>::max()};
}

}  // namespace lakestream
