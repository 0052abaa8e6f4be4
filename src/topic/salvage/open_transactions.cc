#include "topic/salvage/open_transactions.h"

#include <algorithm>
#include <ranges>
#include <utility>

#include "base/try.h"
#include "format/ledger.h"
#include "format/restore_points.h"
#include "kafka/records/stamp.h"
#include "log/fields/log_fields.h"
#include "log/reader/hidden_pages.h"

namespace lakestream {
namespace {

constexpr std::size_t kRestorePointsPerRead = 500;

using TakeEntry = std::function<Task<Status>(LogId, LogEntry)>;

Task<Result<bool>> IsUncommitted(HiddenPages& pages, OpContext context, LogId log, const Ledger& ledger,
                                 const LogEntry& entry) {
  const std::int64_t id = kafka::ProducerIdOf(entry.payload.span());
  if (!IsStamp(id)) co_return false;
  const std::int64_t serial = id - kFirstStamp;
  if (serial < ledger.floor || ledger.EntryOf(serial) != nullptr) co_return true;
  if (serial >= ledger.paged) co_return Hides(ledger.hidden, serial, entry.header.offset);
  LS_CO_ASSIGN(const HiddenPages::PagePtr page, co_await pages.Find(std::move(context), log, serial));
  co_return Hides(page->hidden, serial, entry.header.offset);
}

Task<Status> TakeUncommitted(MetadataStore& meta, LogReader& reader, OpContext context, LogId log, RestorePoint point,
                             const TakeEntry& take) {
  LS_CO_ASSIGN(const LogFields fields, co_await ReadLogFields(meta, context, log, LogQuery(LedgerKey)));
  if (!fields.stored(LedgerKey)) co_return OkStatus();
  LS_CO_ASSIGN(const Ledger ledger, fields.ledger());
  LS_CO_ASSIGN(const LogExtent extent, co_await reader.Extent(context, log));
  HiddenPages pages(meta);
  std::vector<ReadTarget> targets(1);
  ReadTarget& target = targets.front();
  target.log = log;
  target.from = std::max(point.stable, extent.first);
  target.bounds.until = point.end;
  while (target.from < point.end) {
    LS_CO_ASSIGN(const std::vector<TargetRead> reads,
                 co_await reader.ReadMany(context, targets, target.bounds.max_bytes));
    LS_CO_TRY(reads.front().status);
    for (const LogEntry& entry : reads.front().read.entries) {
      LS_CO_ASSIGN(const bool uncommitted, co_await IsUncommitted(pages, context, log, ledger, entry));
      if (uncommitted) LS_CO_TRY(co_await take(log, entry));
    }
    if (reads.front().read.entries.empty()) break;
    target.from = reads.front().read.next;
  }
  co_return OkStatus();
}

}  // namespace

Task<Status> ForEachUncommittedEntry(MetadataStore& meta, LogReader& reader, OpContext context, std::vector<LogId> logs,
                                     std::size_t restores, TakeEntry take) {
  LogQuery query(RestorePointsKey);
  query.logs_per_call = kRestorePointsPerRead;
  LS_CO_ASSIGN(const std::vector<LogFields> found, co_await ReadLogFields(meta, context, std::move(logs), query));
  for (const LogFields& fields : found) {
    LS_CO_ASSIGN(const RestorePoints points, fields.restore_points());
    Offset taken(0);
    for (RestorePoint point : points | std::views::drop(points.size() - std::min(points.size(), restores))) {
      point.stable = std::max(point.stable, std::exchange(taken, point.end));
      if (point.stable < point.end)
        LS_CO_TRY(co_await TakeUncommitted(meta, reader, context, fields.log(), point, take));
    }
  }
  co_return OkStatus();
}

}  // namespace lakestream
