#include "export/stream_scanner.h"

#include <algorithm>
#include <utility>

#include "api/scan_scheduler.h"
#include "base/try.h"
#include "export/divergence.h"
#include "format/cleaning_record.h"

namespace lakestream {
namespace {

/// Schedules the reads that take an export from `progress` to the ends of `ranges`, and starts the first.
TopicScanner ScheduleExportScan(const LogStorage& storage, Binding binding, ScanOrder order,
                                const std::vector<PartitionProgress>& progress, const std::vector<LogRange>& ranges) {
  constexpr std::int64_t kExportReadBytes = std::int64_t{4} << 20;
  std::vector<ScanRange> wanted;
  for (std::size_t partition = 0; partition < ranges.size(); ++partition) {
    const LogRange& range = ranges[partition];
    const PartitionProgress& start = progress[partition];
    if (start.next >= range.end) continue;
    // The last exported entry is read again, to check that it is still the same.
    const Offset first_read = start.last_append_ms != 0 ? start.next - 1 : start.next;
    wanted.push_back(
        {static_cast<int>(partition), start.log, std::max(first_read, range.first), range.end, BytesPerRecord(range)});
  }
  TopicScanner scanner(storage, binding, wanted, {.order = order, .history = true, .read_bytes = kExportReadBytes});
  if (!scanner.done()) scanner.Fetch();
  return scanner;
}

}  // namespace

Status KeepExportedEnds(const LogStorage& storage, const std::vector<PartitionProgress>& progress,
                        const std::vector<LogId>& logs, std::vector<LogRange>& ranges) {
  for (std::size_t p = 0; p < std::min(progress.size(), ranges.size()); ++p) {
    if (progress[p].next <= ranges[p].end) continue;
    LS_ASSIGN(const std::vector<Result<LogRange>> whole, storage.GetRanges({logs[p]}).Get());
    LS_TRY(whole.front().status());
    ranges[p].end = std::min(progress[p].next, whole.front()->end);
  }
  return OkStatus();
}

LogRange RangeUntil(const LogRange& range, Offset end) {
  const double bytes = BytesPerRecord(range) * static_cast<double>(std::max<std::int64_t>(end - range.first, 0));
  return LogRange{.first = range.first, .end = end, .stored_size = static_cast<std::int64_t>(bytes)};
}

// Reads end at offsets, and not every offset has a record. So each pass looks further for the records that are missing.
Result<bool> ScanFirstRecords(const LogStorage& storage, Binding binding, std::vector<PartitionProgress> start,
                              const std::vector<LogRange>& ranges, std::int64_t quota,
                              const std::function<bool(int partition, const kafka::Record&)>& take) {
  constexpr std::int64_t kGrowth = 16;
  std::vector<std::int64_t> lacking(ranges.size(), quota);
  bool filled = false;
  for (std::int64_t stretch = 1;; stretch = std::min(stretch, INT64_MAX / quota / kGrowth) * kGrowth) {
    std::vector<LogRange> parts;
    for (std::size_t p = 0; p < ranges.size(); ++p) {
      const std::int64_t offsets =
          std::min(std::max<std::int64_t>(lacking[p], 0) * stretch, ranges[p].end - start[p].next);
      parts.push_back(RangeUntil(ranges[p], start[p].next + offsets));
    }
    StreamScanner scanner(storage, binding, ScanOrder::kByPartition, start, parts);
    // A pass that has looked much too far ends early.
    for (std::int64_t surplus = 0; surplus < quota;) {
      LS_ASSIGN(const bool more, scanner.Next());
      if (!more) break;
      surplus = -(--lacking[static_cast<std::size_t>(scanner.partition())]);
      filled |= surplus == 0;
      if (surplus <= 0 && !take(scanner.partition(), scanner.record())) return filled;
    }
    const std::vector<PartitionProgress>& reached = scanner.progress();
    if (std::ranges::equal(start, reached, {}, &PartitionProgress::next, &PartitionProgress::next)) return filled;
    for (std::size_t p = 0; p < ranges.size(); ++p) start[p].next = reached[p].next;
  }
}

Status LookUpRecords(const LogStorage& storage, Binding binding, const std::vector<LogId>& logs,
                     std::vector<LogRange> ranges, RecordValues& values) {
  std::vector<PartitionProgress> start;
  for (std::size_t p = 0; p < logs.size(); ++p) {
    LogRange& range = ranges[p];
    const auto first = values.lower_bound({static_cast<int>(p), range.first.value()});
    const auto end = values.lower_bound({static_cast<int>(p), std::max(range.first, range.end).value()});
    start.push_back({logs[p], first == end ? range.end : Offset(first->first.second)});
    if (first != end) range = RangeUntil(range, Offset(std::prev(end)->first.second + 1));
  }
  StreamScanner scanner(storage, binding, ScanOrder::kFastest, std::move(start), ranges);
  for (;;) {
    const Result<bool> more = scanner.Next();
    if (!more.ok() || !*more) return more.status().code() == StatusCode::kCorrupt ? OkStatus() : more.status();
    const auto wanted = values.find({scanner.partition(), scanner.record().offset});
    if (wanted != values.end()) wanted->second = scanner.record().value.value_or("");
  }
}

StreamScanner::StreamScanner(const LogStorage& storage, Binding binding, ScanOrder order,
                             std::vector<PartitionProgress> progress, const std::vector<LogRange>& ranges)
    : binding_(binding),
      progress_(std::move(progress)),
      scanner_(ScheduleExportScan(storage, binding, order, progress_, ranges)) {
  for (std::size_t p = 0; p < ranges.size(); ++p) {
    const LogRange& range = ranges[p];
    ends_.push_back(range.end);
    // No read will find a gap that reaches to the end.
    if (range.first < range.end || progress_[p].next >= range.end) continue;
    trimmed_ += range.end - progress_[p].next;
    progress_[p].next = range.end;
    progress_[p].last_append_ms = 0;
  }
}

Status StreamScanner::ReadPart() {
  if (!scanner_.buffered()) (void)scanner_.Fetch()->Get();
  LS_ASSIGN(std::optional<ScanPart> part, scanner_.TakePart());
  if (!part) return OkStatus();
  const auto partition = static_cast<std::size_t>(part->partition);
  ReadResult& read = part->read;
  if (read.end_offset < ends_[partition]) return LogDivergedFromExport(partition, progress_[partition].next);
  const bool segments = !read.sources.empty() && IsCleaningKey(read.sources.front().object);
  for (LogEntry& entry : read.entries) {
    fetched_.push_back(Fetched{partition, read.first_offset, std::move(entry), read.next_offset, segments});
  }
  fetched_.push_back(Fetched{partition, read.first_offset, std::nullopt, read.next_offset, segments});
  return OkStatus();
}

void StreamScanner::SkipTo(Offset offset) {
  PartitionProgress& progress = progress_[current_.partition];
  const std::int64_t skipped = std::min(offset, ends_[current_.partition]) - progress.next;
  if (skipped <= 0) return;
  progress.next = progress.next + skipped;
  progress.last_append_ms = 0;
  if (!current_.segments) return;
  superseded_ += skipped;
  overtaken_ += std::clamp<std::int64_t>(progress.next - progress.whole_from, 0, skipped);
}

// Returns true if the entry is itself the next record.
Result<bool> StreamScanner::OpenEntry() {
  PartitionProgress& progress = progress_[current_.partition];
  if (current_.first_offset > progress.next) {
    trimmed_ += current_.first_offset - progress.next;
    progress.next = current_.first_offset;
    progress.last_append_ms = 0;
  }
  if (binding_ == Binding::kKafka) SkipTo(current_.entry ? current_.entry->header.offset : current_.next);
  if (!current_.entry) return false;
  const LogEntryHeader& header = current_.entry->header;
  if (header.offset > progress.next && binding_ != Binding::kKafka) {
    return Corrupt("a read skipped offsets that are not trimmed")
        .With("partition", current_.partition)
        .With("expected", progress.next.value())
        .With("found", header.offset.value());
  }
  if (header.offset < progress.next && progress.last_append_ms != 0 && header.timestamp_ms != progress.last_append_ms) {
    return LogDivergedFromExport(current_.partition, progress.next);
  }
  if (header.end() <= progress.next || progress.next >= ends_[current_.partition]) return false;
  if (binding_ == Binding::kKafka) {
    records_.emplace(*current_.entry, progress.next);
    return false;
  }
  raw_record_.offset = header.offset.value();
  raw_record_.timestamp_ms = header.timestamp_ms;
  raw_record_.value = current_.entry->payload.text();
  progress.next = header.end();
  progress.last_append_ms = header.timestamp_ms;
  return true;
}

Result<bool> StreamScanner::Next() {
  for (;;) {
    if (records_ && current_.entry) {
      const Result<bool> more = records_->Next();
      if (!more.ok()) return more.status().With("partition", current_.partition);
      // The log may begin within a segment's entry, and also has the superseded records from there on.
      const Offset end = ends_[current_.partition];
      if (*more && Offset(records_->record().offset) < (current_.segments ? std::min(end, current_.next) : end)) {
        record_ = &records_->record();
        SkipTo(Offset(record_->offset));
        PartitionProgress& progress = progress_[current_.partition];
        progress.next = Offset(record_->offset + 1);
        progress.last_append_ms = current_.entry->header.timestamp_ms;
        return true;
      }
      records_.reset();
    }
    current_.entry.reset();
    if (fetched_.empty()) {
      if (scanner_.done()) return false;
      LS_TRY(ReadPart());
      continue;
    }
    current_ = std::move(fetched_.front());
    fetched_.pop_front();
    LS_ASSIGN(const bool is_record, OpenEntry());
    if (is_record) return true;
  }
}

}  // namespace lakestream
