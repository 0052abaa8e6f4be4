#include "log/gc/name_scan.h"

#include <algorithm>
#include <optional>

#include "base/try.h"
#include "format/catalog_records.h"
#include "format/collection_records.h"
#include "format/compaction_record.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "log/gc/object_names.h"
#include "runtime/scan_steps.h"

namespace lakestream {

namespace {

constexpr int kRecordsPerPage = 1000;

}  // namespace

Task<Status> NameScan::Mark(std::int64_t pass) {
  std::vector<Marks> marks;
  for (const Partition& shard : shards_) {
    Marks written;
    Task<Result<std::int64_t>> put_work = PutMark(shard, std::string(kCompactionMarkKey), pass);
    LS_CO_ASSIGN(written.work, co_await put_work);
    Task<Result<std::int64_t>> put_index = PutMark(shard, std::string(kIndexMarkKey), pass);
    LS_CO_ASSIGN(written.index, co_await put_index);
    marks.push_back(written);
  }
  marks_ = std::move(marks);
  co_return OkStatus();
}

Task<Result<std::int64_t>> NameScan::PutMark(Partition shard, std::string key, std::int64_t pass) {
  const Buffer value(EncodeCollectionMark(pass));
  Task<Result<WriteAnswer>> put = meta_.Put(context_, std::move(shard), std::move(key), value, WriteGuard());
  LS_CO_ASSIGN(const WriteAnswer answer, co_await put);
  co_return answer.version;
}

Task<Status> NameScan::ReadWork() {
  return ScanShards(MarkedCompactionKeys(), std::string(kCompactionMarkKey), &Marks::work, &NameScan::TakeWork);
}

Task<Status> NameScan::ScanIndex() {
  return ScanShards(MarkedIndexKeys(), std::string(kIndexMarkKey), &Marks::index, &NameScan::TakeIndex);
}

Task<Status> NameScan::ScanShards(KeyBounds bounds, std::string mark_key, std::int64_t Marks::*mark, Taker take) {
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    const std::int64_t version = marks_.empty() ? -1 : marks_[i].*mark;
    Task<Status> scan = ScanShard(shards_[i], bounds, mark_key, version, take);
    LS_CO_TRY(co_await scan);
  }
  // After a split, a scan finds its mark in one half of the old shard and misses the records in the other half.
  if (meta_.ShardMapEpoch() != shard_map_) co_return Unavailable("the metadata shards changed during the scan; try again");
  co_return OkStatus();
}

Task<Status> NameScan::ScanShard(Partition shard, KeyBounds bounds, std::string mark_key, std::int64_t version,
                                 Taker take) {
  KeyRange range;
  range.partition = shard;
  range.from = std::move(bounds.first);
  range.to = std::move(bounds.end);
  bool marked = false;
  std::optional<std::string> cursor = "";
  while (cursor) {
    LS_CO_ASSIGN(ScanPage page, co_await meta_.Scan(context_, range, *cursor, kRecordsPerPage));
    const std::function<Status()> decode = [&]() -> Status {
      for (const MetadataRecord& record : page.records) {
        if (record.key == mark_key) {
          // Another collector may have written it since: what it shows is as new.
          marked = record.version >= version;
          continue;
        }
        LS_TRY((this->*take)(record));
      }
      return OkStatus();
    };
    LS_CO_TRY(co_await RunScanStep(runtime_, page.records.size(), decode));
    cursor = std::move(page.next);
  }
  if (marked || version < 0) co_return OkStatus();
  co_return Unavailable("a metadata scan ended before the mark of its pass").With("shard", shard.name()).With("mark", mark_key);
}

Status NameScan::TakeWork(const MetadataRecord& record) {
  const std::optional<LogId> log = LogOfCompactionRecordKey(record.key);
  if (!log) return Corrupt("malformed metadata key").With("object", record.key);
  LS_ASSIGN(const CompactionRecord work, DecodeCompactionRecord(record.value.text(), *log));
  ++work_records_;
  for (const std::string& file : FilesOf(work)) sink_(ReferenceOfFile(file), record.key);
  return OkStatus();
}

Status NameScan::TakeIndex(const MetadataRecord& record) {
  // Another program's, or a later release's.
  if (!LooksLikeIndexKey(record.key)) return OkStatus();
  LS_ASSIGN(const EntryIndexValue index, DecodeEntryIndex(record.value.span(), record.key));
  ++index_records_;
  if (index.file_type == FileType::kRaw) {
    sink_(ReferenceOfLocation(index.location), record.key);
    return OkStatus();
  }
  LS_ASSIGN(const FileIndex files, FileIndexOf(index, record.key));
  for (const CompactedFile& file : files.files) sink_(ReferenceOfFile(file.name), record.key);
  return OkStatus();
}

Task<Result<std::vector<std::uint64_t>>> ReadAllReferences(Runtime& runtime, MetadataStore& meta, OpContext context) {
  std::vector<std::uint64_t> references;
  const NameScan::Sink keep = [&references](std::uint64_t reference, const std::string&) { references.push_back(reference); };
  NameScan scan(runtime, meta, std::move(context), keep);
  LS_CO_TRY(co_await scan.ReadWork());
  LS_CO_TRY(co_await scan.ScanIndex());
  std::ranges::sort(references);
  co_return references;
}

}  // namespace lakestream
