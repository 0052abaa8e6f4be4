#include "topic/salvage/lost_sections.h"

#include <optional>
#include <utility>

#include "base/try.h"
#include "format/catalog_records.h"
#include "format/entry_index.h"
#include "format/index_key.h"
#include "format/log_records.h"
#include "format/pack.h"
#include "log/writer/wal_name.h"

namespace lakestream {
namespace {

constexpr int kSalvagePage = 1000;
/// Both forms of a name begin with yyyy/MM/dd/HH.
constexpr std::size_t kHourInName = 13;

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

Task<Result<std::vector<std::string>>> ListObjectsOfWindow(ObjectStore& wal, OpContext context, SalvageWindow window) {
  const std::string first = WalObjectName(WallTimeFromMillis(window.from_ms), "", false);
  const std::string last = WalObjectName(WallTimeFromMillis(window.until_ms), "", false);
  std::vector<std::string> names;
  for (std::optional<std::string> after = first.substr(0, kHourInName); after;) {
    LS_CO_ASSIGN(ListPage page, co_await wal.List(context, "", *after, kSalvagePage));
    for (ObjectInfo& object : page.objects) {
      if (object.key.compare(0, kHourInName, last, 0, kHourInName) > 0) co_return names;
      if (!IsWalObjectName(object.key) && !IsPackName(object.key)) continue;
      const std::string second = SecondOfName(object.key);
      if (second >= SecondOfName(first) && second <= SecondOfName(last)) names.push_back(std::move(object.key));
    }
    after = std::move(page.next);
  }
  co_return names;
}

Task<Result<bool>> SectionReferences::IsLost(OpContext context, LogId log, std::string location) {
  if (!logs_.contains(log)) {
    LS_CO_ASSIGN(OfLog loaded, co_await Load(context, log));
    logs_.emplace(log, std::move(loaded));
  }
  const OfLog& known = logs_.at(log);
  co_return !known.deleted && !known.locations.contains(std::hash<std::string>()(location));
}

Task<Result<SectionReferences::OfLog>> SectionReferences::Load(OpContext context, LogId log) {
  OfLog loaded;
  const Partition partition = Partition::OfLog(log);
  LS_CO_ASSIGN(const ReadAnswer fence, co_await meta_.Get(context, partition, WriteFenceKey(log)));
  loaded.deleted = fence.has_value();
  const KeyRange range{partition, FirstIndexKey(log), LastIndexKey(log)};
  for (std::optional<std::string> cursor = ""; cursor;) {
    LS_CO_ASSIGN(ScanPage page, co_await meta_.Scan(context, range, *cursor, kSalvagePage));
    for (const MetadataRecord& record : page.records) {
      const Result<EntryIndexValue> index = DecodeEntryIndex(record.value.span(), record.key);
      if (!index.ok() || index->file_type != FileType::kRaw) continue;
      if (!objects_.contains(ObjectOfLocation(index->location))) continue;
      loaded.locations.insert(std::hash<std::string>()(index->location));
    }
    cursor = std::move(page.next);
  }
  co_return loaded;
}

}  // namespace lakestream
