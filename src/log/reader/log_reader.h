#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "format/entry_index.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/engine_options.h"
#include "log/log_entry.h"
#include "log/log_homes.h"
#include "log/reader/index_record.h"
#include "meta/metadata_store.h"
#include "objstore/object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

class CacheBudget;
class LogWatch;
class SegmentReader;
struct TrackedLog;

/// Bounds of one read. Entries come whole, and the first is returned even where it passes a bound.
struct ReadBounds {
  std::int64_t max_records = 1'000'000;           ///< 1 or more
  std::int64_t max_bytes = std::int64_t{8} << 20;  ///< payload bytes, 1 or more
  /// Only entries that start below this offset are returned. This bound also applies to the first entry.
  Offset until = Offset(std::numeric_limits<std::int64_t>::max());
  std::int64_t max_entries = std::numeric_limits<std::int64_t>::max();  ///< 1 or more
  /// Leaves the payloads empty and reads only WAL directories and companions. max_bytes still counts entry sizes.
  bool headers_only = false;
  /// Also returns entries below the trim marker, as far as they still exist. Reclaimed entries are skipped, so the
  /// offsets may have holes below the marker. For inspection: a conforming reader never returns trimmed entries.
  bool include_trimmed = false;
  /// For TopicReader: reads segments only where the log is trimmed, so it also returns superseded records.
  bool prefer_log = false;
};

/// When a read returns although its bounds allow more.
struct ReadPace {
  /// It starts no further window once it has this many bytes.
  std::int64_t min_bytes = std::numeric_limits<std::int64_t>::max();
  /// The caller has other logs to serve, so one with a slow object is left for a later read, without an error at first.
  bool impatient = false;
};

/// A read that has entries starts no window after a quarter of its time, so that a healthy store causes no timeout.
inline MonotonicTime LastWindowStart(const OpContext& context, MonotonicTime now) {
  return now + (std::max(context.deadline, now) - now) / 4;
}

/// Where entries lie.
struct EntryPlace {
  Offset first;                               ///< the first one in this object; the next place has those after its own
  std::shared_ptr<const std::string> object;  ///< its key, below the WAL root or the compacted root
  FileType file_type = FileType::kRaw;        ///< kRaw: a WAL object
};

struct LogRead {
  std::vector<LogEntry> entries;   ///< ascending; empty at the end of the log
  std::vector<EntryPlace> places;  ///< ascending; of all entries
  Offset next;                     ///< where the following read starts

  /// The object that holds one of the entries.
  const EntryPlace& PlaceOf(const LogEntry& entry) const;
  std::string_view ObjectOf(const LogEntry& entry) const { return *PlaceOf(entry).object; }
};

/// Where a log begins and ends right now.
struct LogExtent {
  Offset first;                       ///< the greater of the first record's start and the trim marker
  Offset end;                         ///< what the next append will get
  Offset trim_marker;                 ///< B; 0 where there is none
  std::int64_t cumulative_size = 0;   ///< payload bytes ever appended
  bool has_records = false;
  std::int64_t stored_size = 0;       ///< payload bytes of the index records that end above the trim marker
};

/// One log of a call that reads or awaits several.
struct ReadTarget {
  LogId log;
  Offset from;
  ReadBounds bounds = {};
};

/// The result for one ReadTarget.
struct TargetRead {
  Status status;     ///< an error affects only this log; fenced if the log has been deleted
  LogRead read;      ///< empty at the end of the log, and if the call was full without this log
  LogExtent extent;  ///< first and end offset; end is never below the end of a returned entry
};

struct ReaderStats {
  std::int64_t reads = 0;    ///< that were answered, also with nothing
  std::int64_t failed = 0;
  std::int64_t entries = 0;  ///< of all answers
  std::int64_t bytes = 0;    ///< their payload
  std::int64_t cache_hits = 0;   ///< directories, payloads, companions, footers and pages that needed no GET
  std::int64_t cache_bytes = 0;  ///< kept right now
};

/// Reads logs by steps R1 to R4 of the specification, "Reading", across RAW and PARQUET records. Needs no lease.
/// Thread safety: any thread.
class LogReader {
 public:
  /// The stores and the homes outlive the reader. `wal_backlog`, if given, takes the requests of lagging readers.
  LogReader(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, ObjectStore& compacted, LogHomes& homes,
            ReaderOptions options, ObjectStore* wal_backlog = nullptr);
  ~LogReader();

  /// Enables read-ahead, and moves fetches to background tasks so that a caller's deadline or cancellation does not
  /// discard a GET in flight. A reader that was not started works too, and fetches only while a caller waits.
  void Start();
  /// Cancels the background tasks and waits for them. Required before a reader is destroyed that was started, has
  /// waited for entries, or has read logs of several shards in one call. Idempotent.
  Task<void> Stop();

  /// Reads several logs with one batch of lookups, and fetches what they need from a shared object together. Results
  /// are in the order of the targets, and the oldest entries are served first. All entries together hold at most
  /// `max_bytes`, except that the first target always gets an entry. A failed or slow shard fails only its
  /// own logs, with unavailable. The call itself fails only on invalid arguments or if the lookups of all logs fail.
  ///
  /// A log's entries start with the one that holds the greater of `from` and the trim marker. Errors of a log: corrupt
  /// (a gap, damaged bytes, or an object that contradicts its record), unavailable, unimplemented (a compacted file with
  /// payloads that are not of the log's binding). What looks damaged is fetched once more, and is not cached.
  Task<Result<std::vector<TargetRead>>> ReadMany(OpContext context, std::vector<ReadTarget> targets,
                                                 std::int64_t max_bytes);

  /// Waits until at least one target has an entry at or after `from`, or has an error, and returns the positions of
  /// those targets; none at `wait_until`. A log is looked up only when its change hint fires or its last lookup, by any
  /// call, is older than tail_poll. If the store loses a hint, an entry is therefore noticed up to tail_poll late.
  Task<Result<std::vector<std::size_t>>> AwaitAny(OpContext context, std::vector<ReadTarget> targets,
                                                  MonotonicTime wait_until);

  /// A long poll: AwaitAny, then ReadMany of the targets that are ready. The others get an empty read and the extent
  /// from their last lookup.
  Task<Result<std::vector<TargetRead>>> ReadManyOrAwait(OpContext context, std::vector<ReadTarget> targets,
                                                        std::int64_t max_bytes, MonotonicTime wait_until);

  /// The two steps of the calls above, for callers that examine the ends of their logs before they read.
  LogWatch& watch();
  /// As ReadMany, up to the ends that the logs have. It asks the metadata store only for index records that are not
  /// cached, and when an object is missing. Requires: the targets are valid.
  Task<std::vector<TargetRead>> ReadTracked(OpContext context, std::span<TrackedLog* const> logs,
                                            std::int64_t max_bytes, ReadPace pace = {});
  /// Looks the logs up for a read, and waits until one is ready if `wait_until` is given. Errors: as ReadMany.
  /// `topic`: the ends include Kafka's log start record.
  Task<Status> Locate(OpContext context, std::span<TrackedLog* const> logs, std::optional<MonotonicTime> wait_until,
                      bool topic = false);
  /// Shares this reader's cache and background tasks.
  SegmentReader& segments();
  CacheBudget& cache_budget();

  /// The first offset at or above the trim marker whose entry has this time or a later one, in milliseconds since the
  /// Unix epoch by the metadata store's clock; the log's end where there is none. Bisects the index records and the
  /// companions of compacted files, and reads no payloads. Timestamps may go back by up to
  /// ReaderOptions::max_clock_skew. Errors: corrupt, unavailable.
  Task<Result<Offset>> FindTime(OpContext context, LogId log, std::int64_t timestamp_ms);

  Task<Result<LogExtent>> Extent(OpContext context, LogId log);
  /// Extent of each log, with one batch of lookups per shard. A deleted log is reported as fenced. Errors: as ReadMany.
  Task<Result<std::vector<Result<LogExtent>>>> Extents(OpContext context, std::vector<LogId> logs);

  /// The header of the log's last entry, or nothing if the log has no entries. Never served from the index cache.
  Task<Result<std::optional<LogEntryHeader>>> LastEntry(OpContext context, LogId log);

  /// The index records that cover the offsets from the greater of `from` and the trim marker up to `until` (exclusive),
  /// in order and at most `limit`. They come from the store, not the cache. While a compaction is being installed, its
  /// record may overlap those before it. Errors: corrupt (a gap or a damaged record), unavailable.
  Task<Result<std::vector<IndexRecordPtr>>> ReadIndexRange(OpContext context, LogId log, Offset from, Offset until,
                                                           std::size_t limit);

  /// For each target, the first stored index record that ends above `from`, whatever the trim marker; null if there is
  /// none. One call of the store. Errors: corrupt, unavailable.
  Task<Result<std::vector<IndexRecordPtr>>> NextIndexRecords(OpContext context, std::vector<ReadTarget> targets);

  /// Drops the log's cached ends, and its cached index records that end above `from`.
  void Invalidate(LogId log, Offset from = Offset(0));

  /// Hint: fetches the log's section of a WAL object in the background, within the read-ahead budget. `region_bytes` is
  /// the file_size of its index record. Errors are ignored.
  void Prefetch(LogId log, std::string location, std::int64_t region_bytes);

  /// A WrittenObjectHook. Caches the object if this process has recently read or awaited one of its logs, so that a
  /// tail in the writing process needs no GET.
  void OnObjectWritten(const std::string& name, const BufferChain& bytes);

  ReaderStats stats() const;

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream
