#include "log/reader/time_seek.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "base/try.h"
#include "log/reader/missing_object.h"

namespace lakestream {

namespace {

constexpr int kFirstWalkPage = 64;
constexpr int kMaxWalkPage = 1000;

std::int64_t Horizon(std::int64_t timestamp_ms, Duration max_skew) {
  const std::int64_t skew_ms = std::chrono::ceil<std::chrono::milliseconds>(max_skew).count();
  return std::max(timestamp_ms, std::numeric_limits<std::int64_t>::min() + skew_ms) - skew_ms;
}

/// The first row from `from` on that has the time or a later one; rows() where there is none.
std::size_t FindRow(const Companion& rows, std::size_t from, std::int64_t timestamp_ms) {
  std::size_t row = rows.FindTime(timestamp_ms);
  if (row >= from) return row;
  // A row that is trimmed has it, so the greatest time so far says nothing of those behind it.
  for (row = from; row < rows.rows() && rows.HeaderOf(row).timestamp_ms < timestamp_ms;) ++row;
  return row;
}

}  // namespace

TimeSeek::TimeSeek(LogIndex& index, CompactedFiles& files, LogId log, std::int64_t timestamp_ms, Duration max_skew)
    : index_(index), files_(files), log_(log), timestamp_ms_(timestamp_ms), horizon_ms_(Horizon(timestamp_ms, max_skew)) {}

Task<Result<Offset>> TimeSeek::Bisect(OpContext context) {
  LS_CO_ASSIGN(const LogExtent extent, co_await index_.Extent(context, log_));
  Offset low = extent.trim_marker;
  for (Offset high = extent.end; low < high;) {
    const Offset middle = low + (high - low) / 2;
    LS_CO_ASSIGN(const ReadAnswer stored, co_await index_.Probe(context, log_, middle));
    const Result<IndexRecordPtr> record = stored ? index_.Decode(*stored) : NotFound("the log has been deleted");
    if (!record.ok()) {
      high = middle;  // the walk reports a damaged record if it needs it
    } else if ((*record)->created_ms < horizon_ms_) {
      low = (*record)->span.end;
    } else {
      high = std::min(middle, (*record)->span.start);
    }
  }
  co_return low;
}

Task<Result<Offset>> TimeSeek::Find(OpContext context) {
  MissingTwice missing;
  LS_CO_ASSIGN(Offset from, co_await Bisect(context));
  while (missing.looks() < MissingTwice::kMostLooks) {
    Task<Result<FoundRecord>> look = index_.Find(context, log_, from, true);
    LS_CO_ASSIGN(const FoundRecord found, co_await look);
    if (found.record == nullptr) co_return found.wanted;
    FoundRecord reached = found;
    Task<Found> walk = WalkFrom(context, &reached);
    const Found hit = co_await walk;
    if (!hit.ok()) {
      LS_CO_TRY(missing.Judge(hit.status(), *reached.record, log_, reached.wanted));
      continue;
    }
    if (*hit) co_return **hit;
    // What has been appended meanwhile, a gap, or the end: the next look tells.
    from = reached.wanted;
  }
  co_return Unavailable("the index keeps changing; try again").With("log", log_.value());
}

Task<TimeSeek::Found> TimeSeek::WalkFrom(OpContext context, FoundRecord* reached) {
  std::vector<IndexRecordPtr> records(1, reached->record);
  for (int page = kFirstWalkPage; !records.empty(); page = std::min(4 * page, kMaxWalkPage)) {
    for (const IndexRecordPtr& record : records) {
      reached->record = record;
      Task<Found> search = FindInRecord(context, record, reached->wanted);
      LS_CO_ASSIGN(const std::optional<Offset> hit, co_await search);
      if (hit) co_return hit;
      reached->wanted = record->span.end;
    }
    Task<Result<std::vector<IndexRecordPtr>>> scan = index_.Scan(context, log_, reached->wanted, page, reached->record);
    LS_CO_ASSIGN(records, co_await scan);
  }
  co_return std::optional<Offset>();
}

Task<TimeSeek::Found> TimeSeek::FindInRecord(OpContext context, IndexRecordPtr record, Offset at) {
  const bool raw = record->index.file_type == FileType::kRaw;
  if (record->created_ms < (raw ? timestamp_ms_ : horizon_ms_)) co_return std::optional<Offset>();
  if (raw) {
    // The first entry that ends above `at` holds it, or is the record's first.
    co_return std::optional<Offset>(std::max(record->span.start, at));
  }
  if (!record->files.ok()) co_return record->files.status();
  const std::size_t count = record->files->files.size();
  std::size_t low = record->files->Find(at);
  for (std::size_t high = count - 1; low < high;) {
    const std::size_t middle = low + (high - low) / 2;
    Task<Result<CompanionPtr>> open = RowsOf(context, record, middle);
    LS_CO_ASSIGN(const CompanionPtr rows, co_await open);
    const bool reaches = rows->FindTime(horizon_ms_) < rows->rows();
    low = reaches ? low : middle + 1;
    high = reaches ? middle : high;
  }
  for (std::size_t i = low; i < count; ++i) {
    Task<Found> search = FindInFile(context, record, i, at);
    LS_CO_ASSIGN(const std::optional<Offset> hit, co_await search);
    if (hit) co_return hit;
  }
  co_return std::optional<Offset>();
}

Task<TimeSeek::Found> TimeSeek::FindInFile(OpContext context, IndexRecordPtr record, std::size_t i, Offset at) {
  Task<Result<CompanionPtr>> open = RowsOf(std::move(context), record, i);
  LS_CO_ASSIGN(const CompanionPtr rows, co_await open);
  const std::optional<std::size_t> from = rows->FindOffset(at);
  const std::size_t row = FindRow(*rows, from.value_or(0), timestamp_ms_);
  if (row == rows->rows()) co_return std::optional<Offset>();
  co_return std::optional<Offset>(std::max(rows->OffsetOf(row), at));
}

Task<Result<CompanionPtr>> TimeSeek::RowsOf(OpContext context, IndexRecordPtr record, std::size_t i) {
  Task<Result<CompactedPlace>> find = files_.Find(context, log_, record, i);
  LS_CO_ASSIGN(const CompactedPlace place, co_await find);
  Task<Result<CompanionPtr>> open = files_.Rows(std::move(context), record, i, place.path);
  co_return co_await open;
}

}  // namespace lakestream
