#pragma once

#include <cstdint>
#include <deque>
#include <vector>

#include "lakestream/log_storage.h"

namespace lakestream {

/// The payload bytes of one read of a scan.
inline constexpr std::int64_t kScanReadBytes = std::int64_t{4} << 20;

enum class ScanOrder {
  kByPartition,
  /// Compacted ranges one after another, then the rest of all partitions side by side. Partitions share WAL objects, so
  /// reading many of them in turn would fetch each object's directory once per partition.
  kFastest,
};

/// Decides which parts of which partitions a scan reads next. Not thread-safe.
///
/// Interleaved partitions are read in passes, each of which covers about the same span of append time in all of them.
/// A pass therefore needs only a few WAL objects, however long the stream is.
class ScanScheduler {
 public:
  /// The part of one partition that is still to be read.
  struct Cursor {
    std::size_t partition = 0;
    LogId log;
    Offset next;
    Offset end;
    double bytes_per_record = 0;
    Offset run_end = Offset();     ///< Where the current run of sequential reads ends.
    std::int64_t slice_bytes = 0;  ///< Its share of the current pass.
    std::int64_t append_ms = 0;    ///< The append time that it has reached.
    std::int64_t step_ms = 0;      ///< How far its last slice advanced that time.
    double catch_up = 1;           ///< Multiplies its share while it lags behind the others.
  };

  ScanScheduler(const LogStorage& storage, ScanOrder order, std::vector<Cursor> cursors);

  /// The requests of the next read; none when all is read. Blocks on index lookups.
  std::vector<LogReadRequest> NextRequests();
  /// The cursors of those requests, in the same order.
  const std::vector<Cursor>& in_flight() const { return in_flight_; }
  /// Takes the results of those requests. A partition whose read failed is not read again.
  void Advance(const std::vector<Result<ReadResult>>& results);

 private:
  void Classify();
  void StartPass();

  const LogStorage storage_;
  std::vector<Cursor> unclassified_;
  std::deque<Cursor> sequential_;
  std::deque<Cursor> interleaved_;  // the rest of the current pass
  std::vector<Cursor> next_pass_;
  std::vector<Cursor> in_flight_;
  bool interleaving_ = false;  // whether in_flight_ came from interleaved_
  // Of the WAL sections seen lately.
  double section_count_ = 0;
  double section_bytes_ = 0;
};

}  // namespace lakestream
