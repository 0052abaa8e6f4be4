#include "log/backup/snapshot_pin.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "format/cleaning_record.h"
#include "format/compaction_record.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/pack.h"
#include "meta/lmdb/lmdb_copy.h"
#include "objstore/iterator.h"

namespace lakestream {
namespace {

/// An unreadable record references nothing that a restored deployment could read.
std::vector<std::string> ObjectsOfRecord(std::string_view key, std::string_view value) {
  std::vector<std::string> objects;
  if (const std::optional<LogId> log = LogOfCompactionRecordKey(key)) {
    const Result<CompactionRecord> work = DecodeCompactionRecord(value, *log);
    if (!work.ok()) return objects;
    for (const std::string& file : FilesOf(*work)) objects.push_back("compacted/" + file);
    return objects;
  }
  if (IsCleaningKey(key)) {
    const Result<CleaningRecord> cleaning = DecodeCleaningRecord(value, key);
    if (!cleaning.ok()) return objects;
    for (const SegmentInfo& segment : cleaning->segments) objects.push_back("compacted/" + segment.name);
    return objects;
  }
  if (!IndexKey::Decode(key).ok()) return objects;
  const Result<EntryIndexValue> index = DecodeEntryIndex(AsBytes(value), key);
  if (!index.ok()) return objects;
  if (index->file_type == FileType::kRaw) {
    objects.push_back("wal/" + std::string(ObjectOfLocation(index->location)));
  } else if (const Result<FileIndex> files = FileIndexOf(*index, key); files.ok()) {
    for (const CompactedFile& file : files->files) objects.push_back("compacted/" + file.name);
  }
  return objects;
}

void SortUnique(std::vector<std::uint64_t>& hashes) {
  std::ranges::sort(hashes);
  hashes.erase(std::unique(hashes.begin(), hashes.end()), hashes.end());
}

Task<Status> AddPinnedObjects(ObjectStore& store, std::string root, OpContext context,
                              const std::vector<std::uint64_t>& hashes, BackupPin& pin) {
  LS_CO_FOR_EACH(const ObjectInfo& object, IterateObjects(store, context, "", "", 10'000)) {
    if (!std::ranges::binary_search(hashes, PinHashOf(root + object.key))) continue;
    ++pin.objects;
    *pin.bytes += static_cast<std::int64_t>(object.size);
  }
  co_return OkStatus();
}

}  // namespace

void ReferenceCollector::Add(std::string_view key, std::string_view value) {
  for (const std::string& object : ObjectsOfRecord(key, value)) hashes_.push_back(PinHashOf(object));
  if (hashes_.size() < sort_at_) return;
  SortUnique(hashes_);
  sort_at_ = std::max(sort_at_, 2 * hashes_.size());
}

std::vector<std::uint64_t> ReferenceCollector::Finish() {
  SortUnique(hashes_);
  return std::move(hashes_);
}

Result<SnapshotReferences> ReadSnapshotReferences(const std::string& file) {
  SnapshotReferences found;
  ReferenceCollector references;
  const auto take = [&](std::string_view key, std::string_view value) { references.Add(key, value); };
  LS_ASSIGN(found.records, VerifyLmdbCopy(file, take));
  found.hashes = references.Finish();
  return found;
}

Task<void> MeasurePin(ObjectStore& wal, ObjectStore& compacted, OpContext context,
                      const std::vector<std::uint64_t>& hashes, BackupPin& pin) {
  pin.objects = 0;
  pin.bytes = 0;
  Status listed = co_await AddPinnedObjects(wal, "wal/", context, hashes, pin);
  if (listed.ok()) listed = co_await AddPinnedObjects(compacted, "compacted/", context, hashes, pin);
  if (listed.ok()) co_return;
  LogMessage(LogLevel::kWarning, "the size of the pinned objects is unknown", listed);
  pin.objects = std::ssize(hashes);
  pin.bytes.reset();
}

}  // namespace lakestream
