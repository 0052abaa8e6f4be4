#include "log/backup/lost_objects.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/try.h"
#include "format/log_records.h"
#include "log/fsck/object_check.h"
#include "log/key_ranges.h"
#include "log/staging/staged_keys.h"
#include "log/writer/wal_name.h"
#include "meta/iterators.h"
#include "objstore/iterator.h"

namespace lakestream {
namespace {

/// The clocks of the stores and of the writers differ.
constexpr Duration kRepackedMargin = std::chrono::seconds(5);

class LostObjectFinder {
 public:
  LostObjectFinder(FsckJob& job, ObjectStore& wal, WallTime made) : job_(job), wal_(wal), made_(made) {}

  Task<Result<LostObject>> Examine(ObjectInfo info) {
    LS_CO_ASSIGN(const WalContents contents, co_await FetchWalContents(wal_, job_.context, info.key, info.size));
    LostObject lost;
    lost.key = info.key;
    lost.bytes = info.size;
    // A pack's members are committed before it is written, perhaps long before.
    const bool is_pack = IsPackName(info.key);
    if (is_pack && info.modified + kRepackedMargin < made_) co_return lost;
    const WallTime begun = is_pack ? TimeOfWalName(info.key).value_or(info.modified) : info.modified;
    for (const auto& [location, header] : contents.objects) {
      if (const std::optional<PackMember> member = PackMember::Parse(location)) {
        // The backup has a staged record only together with its index records, which may have been repacked since.
        LS_CO_ASSIGN(const ReadAnswer staged, co_await job_.Get(StagedPartition(), StagedKey(*member)));
        if (staged) continue;
      }
      for (const WalSection& section : header.index.sections) {
        if (job_.table.IsNamed(SectionTable::Of(location, section, header.payload_size))) continue;
        if (!superseded_.contains(section.log)) {
          LS_CO_ASSIGN(const WallTime until, co_await SupersededUntil(section.log));
          superseded_[section.log] = until;
        }
        if (info.modified < made_ && begun < superseded_[section.log]) continue;
        lost.entries += std::ssize(section.entries);
        lost.payload_bytes += section.PayloadBytes();
      }
    }
    co_return lost;
  }

 private:
  /// Objects from before this time are unreferenced because the log was repacked or deleted before the backup.
  Task<Result<WallTime>> SupersededUntil(LogId log) {
    LS_CO_ASSIGN(const ReadAnswer fence, co_await job_.Get(Partition::OfLog(log), WriteFenceKey(log)));
    if (fence) co_return made_;
    WallTime until;
    LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(job_.meta, job_.context, IndexRangeOf(log))) {
      const Result<EntryIndexValue> index = DecodeEntryIndex(record.value.span(), record.key);
      // A compacted range keeps the creation time of its last RAW record.
      if (index.ok() && index->file_type == FileType::kParquet) {
        until = WallTimeFromMillis(record.created_ms) + kRepackedMargin;
      }
    }
    co_return std::min(until, made_);
  }

  FsckJob& job_;
  ObjectStore& wal_;
  const WallTime made_;
  std::map<LogId, WallTime> superseded_;
};

}  // namespace

Task<Status> FindLostObjects(FsckJob& job, ObjectStore& wal, std::int64_t made_ms,
                             std::function<void(const LostObject&)> on_lost) {
  if (job.table.AllNamed()) co_return OkStatus();
  const WallTime made = WallTimeFromMillis(made_ms);
  // An object whose index record came after the backup was begun at most this long before it.
  const WallTime since = made - job.options.times.publish_deadline - job.options.times.index_deadline;
  LostObjectFinder finder(job, wal, made);
  LS_CO_FOR_EACH(const ObjectInfo& info, IterateObjects(wal, job.context, "", "", 10'000)) {
    if (info.modified < since || !job.table.Holds(SectionTable::ObjectHash(info.key))) continue;
    LS_CO_ASSIGN(const LostObject lost, co_await finder.Examine(info));
    if (lost.entries > 0) on_lost(lost);
  }
  co_return OkStatus();
}

}  // namespace lakestream
