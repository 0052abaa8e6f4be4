#include "log/space/reserve.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "format/catalog_records.h"
#include "format/collection_records.h"
#include "log/catalog/catalog_changes.h"
#include "log/compactor/compactor.h"
#include "log/fields/log_fields.h"
#include "log/key_ranges.h"
#include "meta/iterators.h"

namespace lakestream {
namespace {

constexpr Room kMaxFloor{std::int64_t{32} << 20, 128};
constexpr std::int64_t kFloorDivisor = 16;
constexpr std::int64_t kMaxStepBytes = std::int64_t{256} << 20;
/// A file and a companion for the range and for the last record, and up to two directories.
constexpr std::int64_t kFilesPerLog = 6;
constexpr std::int64_t kIndexRecordsPerFile = 1000;
/// Copies of the pages that are deleted, and the collector's candidate records.
constexpr std::int64_t kMetadataBytesPerIndexRecord = 256;

/// Compaction spools what does not fit into its memory. With many logs it sorts, which spools everything unless that
/// fits into one run. Deployment::DefaultCompactorOptions keeps a sort within the greatest amount that is spooled.
std::int64_t ScratchBytesOf(std::int64_t bytes, std::int64_t logs) {
  const CompactorOptions options;
  const bool sorted = std::cmp_greater(logs, options.sort.unsorted_logs) && bytes > options.sort.run_bytes;
  return std::clamp<std::int64_t>(sorted ? bytes : bytes - options.memory_bytes, 0,
                                  kMaxBacklog.bytes - options.memory_bytes);
}

bool HasCompactPolicy(const MetadataRecord& record) {
  if (record.value.text().find("compact") == std::string_view::npos) return false;
  const Result<StreamConfigRecord> config = DecodeStreamConfig(record.value.text(), record.key);
  return config.ok() && std::ranges::any_of(config->properties, [](const auto& property) {
           return property.first == "cleanup.policy" && property.second.find("compact") != std::string::npos;
         });
}

Task<Status> NoteCompactedTopics(MetadataStore& meta, OpContext context, Backlog& backlog) {
  const KeyRange range = InAllShards(StreamConfigKeys(kTopicNamespace));
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta, context, range, 2000)) {
    backlog.compacts_by_key = HasCompactPolicy(record);
    if (backlog.compacts_by_key) break;
  }
  co_return OkStatus();
}

Task<Status> CountRawRecords(MetadataStore& meta, OpContext context, Backlog& backlog) {
  std::optional<LogId> last_log;
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta, context, InAllShards(MarkedIndexKeys()), 2000)) {
    const Result<StoredIndex> stored = StoredIndex::Decode(record);
    if (!stored.ok() || stored->index.file_type != FileType::kRaw) continue;
    backlog.bytes += std::min(stored->index.entry_size_bytes, kMaxBacklog.bytes);
    ++backlog.index_records;
    if (last_log != stored->key.log) ++backlog.logs;
    last_log = stored->key.log;
  }
  co_return OkStatus();
}

}  // namespace

Task<Backlog> MeasureBacklog(MetadataStore& meta, OpContext context) {
  Backlog backlog;
  (void)co_await NoteCompactedTopics(meta, context, backlog);
  (void)co_await CountRawRecords(meta, context, backlog);
  co_return backlog;
}

Room FloorOf(const Volume& volume) {
  return Room{std::min(kMaxFloor.bytes, volume.bytes / kFloorDivisor),
              std::min(kMaxFloor.inodes, volume.inodes / kFloorDivisor)};
}

std::int64_t StepBytesOf(const Volume& volume) { return std::min(kMaxStepBytes, volume.bytes / (2 * kFloorDivisor)); }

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
    reserve.bytes += bytes + ScratchBytesOf(bytes, backlog.logs) + files * block_bytes;
    if (volume.inodes > 0) reserve.inodes += files;
    // Compaction may use the second floor anyway.
    if (backlog.compacts_by_key) reserve.bytes += std::max<std::int64_t>(0, 2 * StepBytesOf(volume) - floor.bytes);
  }
  return reserve;
}

Room RoomBeyond(const Volume& volume, const Room& kept) {
  return Room{volume.free_bytes - kept.bytes,
              volume.inodes > 0 ? volume.free_inodes - kept.inodes : std::numeric_limits<std::int32_t>::max()};
}

bool IsTight(const Volume& volume, const Backlog& backlog) {
  const Room room = RoomBeyond(volume, ReserveOf(volume, backlog));
  // Compacting less than this would only make small files.
  const bool frees_bytes = backlog.bytes > FloorOf(volume).bytes;
  const bool frees_inodes = backlog.index_records > backlog.logs * kFilesPerLog;
  return (frees_bytes && room.bytes < backlog.bytes) ||
         (frees_inodes && room.inodes < backlog.index_records / std::max<std::int64_t>(backlog.logs, 1));
}

Task<bool> IsDiskTight(Runtime& runtime, MetadataStore& meta, StoreDirectories directories, OpContext context) {
  if (directories.empty()) co_return false;
  auto read = [directories = std::move(directories)] { return ReadVolumes(directories); };
  Task<std::vector<Volume>> reading = RunBlocking(runtime, std::move(read));
  const std::vector<Volume> volumes = co_await reading;
  Backlog backlog = kMaxBacklog;
  const auto is_tight = [&backlog](const Volume& volume) { return IsTight(volume, backlog); };
  if (std::ranges::none_of(volumes, is_tight)) co_return false;
  backlog = co_await MeasureBacklog(meta, std::move(context));
  co_return std::ranges::any_of(volumes, is_tight);
}

}  // namespace lakestream
