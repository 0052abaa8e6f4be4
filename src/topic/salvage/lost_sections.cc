#include "topic/salvage/lost_sections.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "format/catalog_records.h"
#include "format/log_records.h"
#include "format/pack.h"
#include "log/fields/log_fields.h"
#include "log/key_ranges.h"
#include "log/writer/wal_name.h"
#include "meta/iterators.h"
#include "objstore/iterator.h"

namespace lakestream {
namespace {

/// Both forms of a name begin with yyyy/MM/dd/HH.
constexpr std::size_t kHourInName = 13;
/// For the age of a pack's first member, and for the stores' clocks.
constexpr Duration kRepackedEntryMargin = std::chrono::seconds(5);
/// About 100 MB. Beyond it, repacked entries are salvaged again.
constexpr std::size_t kMaxRepackedEntries = 2'000'000;

std::size_t HashOfText(std::string_view text) { return std::hash<std::string_view>()(text); }

/// yyyyMMddHHmmss.
std::string SecondOfName(std::string_view name) {
  constexpr std::size_t kDigits = 14;
  std::string digits;
  for (const char c : name) {
    if (c >= '0' && c <= '9' && digits.size() < kDigits) digits.push_back(c);
  }
  return digits;
}

}  // namespace

Task<Result<WindowObjects>> ListObjectsOfWindow(ObjectStore& wal, OpContext context, SalvageWindow window,
                                                std::string after) {
  const std::string first = WalObjectName(WallTimeFromMillis(window.from_ms), "", false);
  const std::string last = WalObjectName(WallTimeFromMillis(window.until_ms), "", false);
  WindowObjects objects;
  LS_CO_FOR_EACH(const ObjectInfo& object,
                 IterateObjects(wal, context, "", std::max(after, first.substr(0, kHourInName)))) {
    if (object.key.compare(0, kHourInName, last, 0, kHourInName) > 0) co_return objects;
    if (!IsWalObjectName(object.key) && !IsPackName(object.key)) continue;
    const std::string second = SecondOfName(object.key);
    if (second < SecondOfName(first) || second > SecondOfName(last)) continue;
    objects[object.key] =
        IsPackName(object.key) ? TimeOfWalName(object.key).value_or(object.modified) : object.modified;
  }
  co_return objects;
}

bool KeptEntries::HasSection(const std::string& location) const {
  return deleted_ || locations_.contains(HashOfText(location));
}

bool KeptEntries::TakeRepacked(const Buffer& payload, WallTime written) {
  if (repacked_.empty()) return false;
  const auto found = repacked_.find(HashOfText(payload.text()));
  // An equal entry that was appended before the object was written is another one.
  if (found == repacked_.end() || found->second < ToMillis(written - kRepackedEntryMargin)) return false;
  found->second = 0;
  return true;
}

Task<Result<KeptEntries*>> KeptEntriesLoader::Of(OpContext context, LogId log) {
  if (const auto known = logs_.find(log); known != logs_.end()) co_return &known->second;
  KeptEntries kept;
  LS_CO_ASSIGN(const ReadAnswer fence, co_await meta_.Get(context, Partition::OfLog(log), WriteFenceKey(log)));
  kept.deleted_ = fence.has_value();
  Offset repacked_end(0);
  LS_CO_FOR_EACH(const MetadataRecord& record, IterateRecords(meta_, context, IndexRangeOf(log))) {
    const Result<StoredIndex> stored = StoredIndex::Decode(record);
    if (!stored.ok()) continue;
    if (stored->index.file_type != FileType::kRaw) {
      if (record.created_ms >= window_.from_ms) repacked_end = stored->key.end;
    } else if (objects_.contains(ObjectOfLocation(stored->index.location))) {
      kept.locations_.insert(HashOfText(stored->index.location));
    }
  }
  if (repacked_end > Offset(0) && !kept.deleted_) {
    const Status loaded = co_await LoadRepacked(context, log, repacked_end, kept);
    if (loaded.code() != StatusCode::kCorrupt) LS_CO_TRY(loaded);
    if (!loaded.ok()) LogMessage(LogLevel::kWarning, "a damaged log may get more duplicates", loaded);
  }
  co_return &logs_.emplace(log, std::move(kept)).first->second;
}

Task<Status> KeptEntriesLoader::LoadRepacked(OpContext context, LogId log, Offset end, KeptEntries& kept) {
  std::vector<ReadTarget> targets(1);
  ReadTarget& target = targets.front();
  target.log = log;
  target.bounds.until = end;
  LS_CO_ASSIGN(target.from, co_await reader_.FindTime(context, log, window_.from_ms));
  while (target.from < end && repacked_entries_ < kMaxRepackedEntries) {
    LS_CO_ASSIGN(const std::vector<TargetRead> reads,
                 co_await reader_.ReadMany(context, targets, target.bounds.max_bytes));
    LS_CO_TRY(reads.front().status);
    const LogRead& read = reads.front().read;
    for (const LogEntry& entry : read.entries) {
      const auto [stored, is_new] = kept.repacked_.emplace(HashOfText(entry.payload.text()), entry.header.timestamp_ms);
      if (!is_new) stored->second = 0;
    }
    repacked_entries_ += read.entries.size();
    if (read.entries.empty() || read.entries.back().header.timestamp_ms > window_.until_ms) break;
    target.from = read.next;
  }
  co_return OkStatus();
}

}  // namespace lakestream
