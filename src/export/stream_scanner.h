#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <vector>

#include "export/checkpoint.h"
#include "export/table/stored_rows.h"
#include "lakestream/log_storage.h"
#include "lakestream/record_batch.h"
#include "lakestream/stream.h"
#include "lakestream/topic_scanner.h"

namespace lakestream {

/// Iterates over the records of a TopicScanner from a checkpoint up to fixed end offsets, and accounts for the offsets
/// without one. An entry of a raw stream is one record. Blocks. Not thread-safe.
class StreamScanner {
 public:
  /// `progress` and `ranges` have one element for each partition; the scan stops at the ends of the ranges.
  StreamScanner(const LogStorage& storage, Binding binding, ScanOrder order, std::vector<PartitionProgress> progress,
                const std::vector<LogRange>& ranges);
  StreamScanner(const StreamScanner&) = delete;
  StreamScanner& operator=(const StreamScanner&) = delete;

  /// Advances to the next record; false at the end. Errors: fenced (the stream was dropped); precondition_failed (a
  /// log no longer holds what the checkpoint says was exported); corrupt; those of reads.
  Result<bool> Next();
  /// Valid until the next call to Next.
  const kafka::Record& record() const { return *record_; }
  int partition() const { return static_cast<int>(current_.partition); }

  /// The position after the last record returned.
  const std::vector<PartitionProgress>& progress() const { return progress_; }
  /// Offsets that the scan skipped because they had been trimmed.
  std::int64_t trimmed() const { return trimmed_; }
  /// Offsets that it skipped because compaction by key had removed them.
  std::int64_t superseded() const { return superseded_; }
  /// Those of them from PartitionProgress::whole_from on. Segments do not record which of them were aborted.
  std::int64_t overtaken() const { return overtaken_; }

 private:
  /// An entry, or none if the read found only trimmed or aborted offsets.
  struct Fetched {
    std::size_t partition = 0;
    Offset first_offset;
    std::optional<LogEntry> entry;
    Offset next = Offset(0);  ///< where the read ends. Without an entry, it has left out the offsets up to here
    bool segments = false;    ///< it has read segments, because the log no longer has every record
  };

  Status ReadPart();
  Result<bool> OpenEntry();
  void SkipTo(Offset offset);

  const Binding binding_;
  std::vector<PartitionProgress> progress_;
  std::vector<Offset> ends_;
  TopicScanner scanner_;
  std::deque<Fetched> fetched_;
  Fetched current_;
  std::optional<kafka::RecordIterator> records_;
  kafka::Record raw_record_;
  const kafka::Record* record_ = &raw_record_;
  std::int64_t trimmed_ = 0;
  std::int64_t superseded_ = 0;
  std::int64_t overtaken_ = 0;
};

/// The part of `range` below `end`, with sizes from which a scan estimates the same bytes for a record.
LogRange RangeUntil(const LogRange& range, Offset end);

/// Passes the first `quota` records of each partition to `take`, until that returns false. Returns whether a partition
/// had so many. Errors: as StreamScanner::Next.
Result<bool> ScanFirstRecords(const LogStorage& storage, Binding binding, std::vector<PartitionProgress> start,
                              const std::vector<LogRange>& ranges, std::int64_t quota,
                              const std::function<bool(int partition, const kafka::Record&)>& take);

/// As RecordLookup, for the partitions with these `logs` and `ranges`. A damaged log counts as having lost its records.
Status LookUpRecords(const LogStorage& storage, Binding binding, const std::vector<LogId>& logs,
                     std::vector<LogRange> ranges, RecordValues& values);

/// The last stable offset can step back. Raises each range's end to what was exported, unless the log is shorter.
Status KeepExportedEnds(const LogStorage& storage, const std::vector<PartitionProgress>& progress,
                        const std::vector<LogId>& logs, std::vector<LogRange>& ranges);

}  // namespace lakestream
