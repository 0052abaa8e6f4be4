#include "export/scan_scheduler.h"

#include <algorithm>
#include <utility>

namespace lakestream {
namespace {

constexpr std::size_t kMaxLogsPerRead = 256;
constexpr std::size_t kMinPartitionsToInterleave = 9;
// Small enough for the WAL objects of one pass to stay in the reader's cache.
constexpr double kMinPassBytes = 8 << 20;
// Every read of a partition pays for its index lookups, so with thousands of partitions a pass has to be larger: each
// gets this many sections on average, or this many bytes if that is less. With more, the directories of a pass over
// 10,000 partitions would not fit in the reader's cache.
constexpr double kSectionsPerSlice = 6;
constexpr double kEfficientSliceBytes = 16 << 10;
constexpr double kMaxCatchUp = 1024;
// The index records of one WAL object are not all written at the same time.
constexpr std::int64_t kMinToleranceMs = 100;

double EstimateBytes(const ScanScheduler::Cursor& cursor, Offset end) {
  return static_cast<double>(end - cursor.next) * cursor.bytes_per_record;
}

double RemainingBytes(const ScanScheduler::Cursor& cursor) { return 1 + EstimateBytes(cursor, cursor.end); }

/// The median of a field, weighted by remaining bytes. Reorders the cursors. Requires: there is at least one.
std::int64_t WeightedMedian(std::vector<ScanScheduler::Cursor>& cursors, std::int64_t ScanScheduler::Cursor::*field,
                            double total_bytes) {
  std::ranges::sort(cursors, {}, field);
  double bytes = 0;
  for (const ScanScheduler::Cursor& cursor : cursors) {
    bytes += RemainingBytes(cursor);
    if (2 * bytes >= total_bytes) return cursor.*field;
  }
  return cursors.back().*field;
}

}  // namespace

ScanScheduler::ScanScheduler(const LogStorage& storage, ScanOrder order, std::vector<Cursor> cursors)
    : storage_(storage) {
  for (Cursor& cursor : cursors) cursor.run_end = cursor.end;
  if (order == ScanOrder::kFastest && cursors.size() >= kMinPartitionsToInterleave) {
    unclassified_ = std::move(cursors);
  } else {
    sequential_.assign(cursors.begin(), cursors.end());
  }
}

void ScanScheduler::Classify() {
  std::vector<AsyncResult<std::vector<EntryIndex>>> lookups;
  lookups.reserve(unclassified_.size());
  for (const Cursor& cursor : unclassified_) {
    lookups.push_back(storage_.ReadIndexRange(cursor.log, cursor.next, cursor.next + 1));
  }
  for (std::size_t i = 0; i < lookups.size(); ++i) {
    Cursor& cursor = unclassified_[i];
    // If the lookup fails, or the offset was trimmed, the read will say so.
    const Result<std::vector<EntryIndex>> found = std::move(lookups[i]).Get();
    const EntryIndex* const index = found.ok() && !found->empty() ? &found->front() : nullptr;
    if (index != nullptr && index->position.file_type == FileType::kParquet) {
      cursor.run_end = std::min(cursor.end, index->header.end());
      sequential_.push_back(cursor);
      continue;
    }
    if (index != nullptr) {
      cursor.append_ms = index->header.timestamp_ms;
      section_count_ += 1;
      section_bytes_ += static_cast<double>(index->header.entry_size);
    }
    next_pass_.push_back(cursor);
  }
  unclassified_.clear();
}

void ScanScheduler::StartPass() {
  if (next_pass_.empty()) return;
  std::vector<Cursor> cursors = std::exchange(next_pass_, {});
  double total_bytes = 0;
  for (const Cursor& cursor : cursors) total_bytes += RemainingBytes(cursor);
  const double slice_bytes =
      std::min(kSectionsPerSlice * section_bytes_ / std::max(section_count_, 1.0), kEfficientSliceBytes);
  const double pass_bytes = std::max(kMinPassBytes, slice_bytes * static_cast<double>(cursors.size()));
  section_count_ /= 2;
  section_bytes_ /= 2;

  // Shares by size alone would let partitions drift apart, until each read different objects than its neighbors.
  const std::int64_t tolerance_ms =
      std::max(WeightedMedian(cursors, &Cursor::step_ms, total_bytes) / 2, kMinToleranceMs);
  const std::int64_t front_ms = WeightedMedian(cursors, &Cursor::append_ms, total_bytes);
  // WAL objects hold their sections in this order.
  std::ranges::sort(cursors, {}, &Cursor::log);
  for (Cursor& cursor : cursors) {
    const std::int64_t lead_ms = cursor.append_ms - front_ms;
    cursor.catch_up = lead_ms < -tolerance_ms ? std::min(2 * cursor.catch_up, kMaxCatchUp) : 1;
    if (lead_ms > tolerance_ms) {
      next_pass_.push_back(cursor);
      continue;
    }
    const double share = cursor.catch_up * RemainingBytes(cursor) / total_bytes * pass_bytes;
    cursor.slice_bytes = static_cast<std::int64_t>(std::clamp(share, 1.0, static_cast<double>(kScanReadBytes)));
    interleaved_.push_back(cursor);
  }
}

std::vector<LogReadRequest> ScanScheduler::NextRequests() {
  if (sequential_.empty()) Classify();
  interleaving_ = sequential_.empty();
  if (interleaving_ && interleaved_.empty()) StartPass();
  std::deque<Cursor>& queue = interleaving_ ? interleaved_ : sequential_;
  std::vector<LogReadRequest> requests;
  in_flight_.clear();
  // Small parts are read together, which hides the latency of a remote store.
  for (double bytes = 0; !queue.empty() && requests.size() < kMaxLogsPerRead; queue.pop_front()) {
    const Cursor& cursor = queue.front();
    const Offset until = interleaving_ ? cursor.end : cursor.run_end;
    const std::int64_t max_bytes = interleaving_ ? cursor.slice_bytes : kScanReadBytes;
    bytes += std::min(EstimateBytes(cursor, until), static_cast<double>(max_bytes));
    if (!requests.empty() && bytes > kScanReadBytes) break;
    requests.push_back(LogReadRequest{cursor.log, cursor.next, max_bytes, until});
    in_flight_.push_back(cursor);
  }
  return requests;
}

void ScanScheduler::Advance(const std::vector<Result<ReadResult>>& results) {
  std::vector<Cursor> still_first;
  for (std::size_t i = 0; i < in_flight_.size(); ++i) {
    if (!results[i].ok()) continue;
    const ReadResult& result = *results[i];
    Cursor& cursor = in_flight_[i];
    cursor.next = std::max({cursor.next, result.next_offset, result.first_offset});
    if (cursor.next >= cursor.end) continue;
    const bool compacted = !result.sources.empty() && result.sources.back().file_type == FileType::kParquet;
    if (interleaving_ ? compacted : cursor.next >= cursor.run_end) {
      unclassified_.push_back(cursor);
    } else if (interleaving_ && !result.entries.empty()) {
      const std::int64_t append_ms = result.entries.back().header.timestamp_ms;
      cursor.step_ms = append_ms - std::exchange(cursor.append_ms, append_ms);
      section_count_ += static_cast<double>(result.sources.size());
      for (const LogEntry& entry : result.entries) section_bytes_ += static_cast<double>(entry.header.entry_size);
      next_pass_.push_back(cursor);
    } else {
      still_first.push_back(cursor);
    }
  }
  std::deque<Cursor>& queue = interleaving_ ? interleaved_ : sequential_;
  queue.insert(queue.begin(), still_first.begin(), still_first.end());
}

}  // namespace lakestream
