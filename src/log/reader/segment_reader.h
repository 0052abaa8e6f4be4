#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "format/key_segment.h"
#include "log/log_homes.h"
#include "log/reader/log_reader.h"
#include "log/reader/scan_history.h"
#include "log/reader/value_cache.h"

namespace lakestream {

/// Reads the segments of logs that are compacted by key (docs/format/key-compaction.md). Their entries have gaps
/// between and within them. Thread safety: any thread.
class SegmentReader {
 public:
  using RecordPtr = std::shared_ptr<const CleaningRecord>;
  using FooterPtr = std::shared_ptr<const std::vector<SegmentBlock>>;
  using BlockPtr = std::shared_ptr<const std::vector<LogEntry>>;

  /// All arguments outlive this. Without `background` there is no read-ahead.
  SegmentReader(Runtime& runtime, MetadataStore& meta, ObjectStore& compacted, LogHomes& homes, CacheBudget& budget,
                BackgroundTasks* background = nullptr);

  /// The entries from target.from on, within the bounds, of a log whose start record covers `covered`. If none
  /// survives, `next` is where the segments or the bounds end. The first place is the cleaning record.
  /// Fetches up to `ahead` further blocks in the background. An impatient read of a slow log may not advance.
  /// Errors: corrupt (also if a segment is missing), fenced, and the stores'.
  Task<Result<LogRead>> Read(OpContext context, ReadTarget target, Offset covered, int ahead, ReadPace pace);

  /// A record that reaches `covered`. Unless `fresh` is set, it may be a few seconds old. Errors: as Read.
  Task<Result<RecordPtr>> Record(OpContext context, LogId log, Offset covered, bool fresh);
  /// The payload bytes of the segments that end above `start`, for statistics: the record may be of any age.
  Task<Result<std::int64_t>> PayloadBytes(OpContext context, LogId log, Offset start, Offset covered);
  /// Caches, with one call of the store, the records that PayloadBytes would read for logs that are covered up to
  /// `from`. It skips damaged ones. Errors: the store's.
  Task<Status> PrefetchRecords(OpContext context, std::vector<ReadTarget> targets);
  Runtime& runtime() const { return runtime_; }
  /// Reads the start record from the store.
  Task<Result<ReadAnswer>> StartRecord(OpContext context, LogId log);

  // Errors of the following: not_found (the segment may have been replaced), corrupt, and the stores'.

  Task<Result<FooterPtr>> Footer(OpContext context, LogId log, SegmentInfo segment);
  Task<Result<BlockPtr>> Block(OpContext context, LogId log, std::string name, SegmentBlock block, bool ahead = false);
  /// The first entry that ends above `from` and was appended at or after the time; its offset and time only.
  Task<Result<std::optional<LogEntryHeader>>> FindAppendTime(OpContext context, LogId log, RecordPtr record,
                                                             Offset from, std::int64_t ms);

 private:
  struct LoadedRecord : CleaningRecord {
    MonotonicTime loaded;
  };

  /// Reads with a new cleaning record where a segment is missing. `read` holds the entries before an error.
  Task<Status> ReadCurrent(OpContext context, ReadTarget target, Offset covered, int ahead, bool hurried,
                           LogRead* read);
  Task<Status> ReadSegments(OpContext context, ReadTarget target, RecordPtr record, int ahead, LogRead* read);
  Task<Status> Prefetch(OpContext context, LogId log, std::string name, SegmentBlock block);
  Task<Result<Buffer>> Get(OpContext context, LogId log, std::string name, std::int64_t position, std::int64_t bytes);
  Task<Result<FooterPtr>> FetchFooter(OpContext context, LogId log, SegmentInfo segment);
  Task<Result<BlockPtr>> FetchBlock(OpContext context, LogId log, std::string name, SegmentBlock block, bool ahead);

  Runtime& runtime_;
  MetadataStore& meta_;
  ObjectStore& compacted_;
  LogHomes& homes_;
  CacheBudget& budget_;
  BackgroundTasks* const background_;
  ScanHistories histories_;
  ValueCache<LoadedRecord> records_;
  ValueCache<std::vector<SegmentBlock>> footers_;
  ValueCache<std::vector<LogEntry>> blocks_;
};

}  // namespace lakestream
