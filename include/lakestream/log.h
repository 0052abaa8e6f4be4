#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/async_result.h"
#include "lakestream/buffer.h"
#include "lakestream/cursor.h"
#include "lakestream/entry.h"
#include "lakestream/entry_index.h"
#include "lakestream/log_storage.h"
#include "lakestream/options.h"
#include "lakestream/record_batch.h"
#include "lakestream/status.h"
#include "lakestream/types.h"

namespace lakestream {

namespace api {
struct LogHandle;
}  // namespace api

/// One log: a partition of a stream. Obtain it from StreamCatalog::OpenLog. Any number of handles, in any number of
/// processes, may append to and read the same log. Reads follow the rules of LogStorage.
///
/// Destroying a handle does not block or affect its operations.
class Log {
 public:
  Log(const Log&) = default;
  Log& operator=(const Log&) = default;

  /// The log's ID, which is never reused.
  LogId id() const;

  /// Appends one entry of `number_of_records` records. Success means that it is durable and visible to all readers.
  /// Entries get offsets in call order, so a loop that does not wait pipelines. Blocks only when the write buffer is
  /// full (OpenOptions::block_when_full). The payload is shared, not copied.
  ///
  /// Errors: invalid_argument (no records, a payload over StreamCatalog::max_entry_bytes, or, with Binding::kKafka,
  /// anything but valid record batches with that many records), fenced, resource_exhausted. After indeterminate the
  /// entry may be in the log, and appending it again may duplicate it.
  AsyncResult<LogEntryHeader> Append(std::int32_t number_of_records, Buffer payload) const;
  /// Appends a copy of `payload` as an entry of one record.
  AsyncResult<LogEntryHeader> Append(std::string_view payload) const;
  /// Appends a batch without validating it again.
  AsyncResult<LogEntryHeader> Append(const kafka::RecordBatch& batch) const;
  /// Completes when all earlier appends through this handle have. Fails with the error of the earliest one that failed
  /// since the previous Flush (with WriteOptions::stop_on_failure: since the handle was opened).
  AsyncResult<void> Flush() const;
  /// Waits for this catalog's earlier appends to the log, and proves that none of them can still take effect. After
  /// that, reading the log resolves every indeterminate one: an entry that is absent will never appear. Errors:
  /// indeterminate (there is no proof yet; a later call may succeed).
  AsyncResult<void> Settle() const;

  /// Reads entries from `start`, up to `max_records` records and `max_bytes` payload bytes. `include_trimmed` also
  /// returns soft-trimmed entries that still exist; it is meant for inspection, as they can disappear at any time.
  AsyncResult<std::vector<LogEntry>> ReadEntries(Offset start, std::int64_t max_records = kDefaultReadRecords,
                                                 std::int64_t max_bytes = kDefaultReadBytes,
                                                 bool include_trimmed = false) const;
  /// Like ReadEntries, but can wait for entries and also reports the log's range.
  AsyncResult<ReadResult> Read(Offset start, ReadLimits limits = ReadLimits()) const;
  /// The entry that contains `offset`. Errors: not_found, if the offset is trimmed or beyond the end.
  AsyncResult<LogEntry> ReadEntry(Offset offset) const;

  /// The header of the entry that contains `offset`. Errors: not_found.
  AsyncResult<LogEntryHeader> GetEntryMetadata(Offset offset) const;
  /// The header of each entry that overlaps the untrimmed part of [start, end).
  AsyncResult<std::vector<LogEntryHeader>> GetEntryMetadataRange(Offset start, Offset end) const;
  /// The index record that covers `offset`. Errors: not_found.
  AsyncResult<EntryIndex> GetEntryIndex(Offset offset) const;
  /// The index records that overlap the untrimmed part of [start, end).
  AsyncResult<std::vector<EntryIndex>> ReadIndexRange(Offset start, Offset end) const;

  /// The log's current range. Like the next two, it always asks the store; unlike them, it succeeds on an empty log.
  AsyncResult<LogRange> GetRange() const;
  /// The first entry, optionally counting soft-trimmed ones. Errors: not_found, if the log is empty.
  AsyncResult<LogOffset> GetFirstOffset(bool include_trimmed = false) const;
  /// The last entry. Errors: not_found, if the log is empty.
  AsyncResult<LogOffset> GetLastOffset() const;

  /// The first untrimmed offset that was appended at or after `timestamp_ms` (since the Unix epoch), or the log's end
  /// if there is none. Makes O(log n) store calls.
  AsyncResult<Offset> FindOffsetByTime(std::int64_t timestamp_ms) const;
  /// The highest untrimmed offset in [min, max] whose entry satisfies `predicate`, or Offset(-1) if there is none.
  /// The predicate must be true up to some entry and false after it. It runs on a worker thread.
  AsyncResult<Offset> BinarySearchOffset(Offset min, Offset max,
                                         std::function<bool(const LogEntryHeader&)> predicate) const;

  /// As LogStorage::SoftTrim.
  AsyncResult<TrimResult> SoftTrim(Offset offset_included) const;
  /// The offset to pass to SoftTrim to remove the entries that are older than `retention_ms`, or that are not needed to
  /// retain `retention_bytes`; at most `max_offset`. Offset(-1) if there is nothing to trim. A negative limit means
  /// unlimited, and 0 retains nothing. Ages are measured with this machine's clock. Changes nothing.
  AsyncResult<Offset> ComputeRetentionTrimOffset(Offset max_offset, std::int64_t retention_ms,
                                                 std::int64_t retention_bytes) const;

  /// Opens the durable cursor `name`, creating it with `initial_mark_delete` if it does not exist. Fences the cursor's
  /// previous holder. A name is 1 to 255 bytes of UTF-8 without "/" or control characters. Errors: invalid_argument.
  AsyncResult<LogCursor> OpenCursor(std::string name, Offset initial_mark_delete = Offset(-1)) const;
  /// Opens a cursor that exists only in memory and first reads at `initial_read_offset`. The name is just a label.
  AsyncResult<LogCursor> OpenEphemeralCursor(std::string name, Offset initial_read_offset = Offset(0)) const;
  /// Like OpenCursor, but fails with not_found if the cursor does not exist.
  AsyncResult<LogCursor> LoadCursor(std::string name) const;
  /// LoadCursor for every durable cursor of the log, in name order. This fences all their holders.
  AsyncResult<std::vector<LogCursor>> LoadAllCursors() const;
  /// Describes the durable cursors, in name order, without fencing anyone.
  AsyncResult<std::vector<CursorInfo>> ListCursors() const;
  /// Deletes a durable cursor and fences its holder. Succeeds if it does not exist.
  AsyncResult<void> DeleteCursor(std::string name) const;

  /// The number of records in [start, end), if cached index records cover the range; otherwise -1. Does no I/O. The
  /// cache is shared by the catalog's handles and filled by GetEntryIndex, ReadIndexRange and CacheIndex.
  std::int64_t GetMessageCount(Offset start, Offset end) const;
  /// Adds an index record of this log to the cache that GetMessageCount uses. Reads never rely on it.
  void CacheIndex(const EntryIndex& index) const;
  /// Drops this log's cached index records. Never needed for correct reads.
  void InvalidateCache() const;
  /// Drops the cached index record that covers `offset`.
  void InvalidateCache(Offset offset) const;

  /// Makes later appends to this log fail with fenced, through every handle of this catalog. See LogStateManager.
  void Fence() const;
  /// A LogStorage that is closed together with this handle.
  LogStorage log_storage() const;

  /// Closes this handle, its copies and its cursors: cancels reads, waits for appends and acknowledgements, and
  /// releases the write lease. The results of those appends are reported by their own AsyncResult, or by Flush.
  AsyncResult<void> CloseAsync() const;
  /// Blocks on CloseAsync.
  Status Close() const;

 private:
  friend struct api::Access;
  explicit Log(std::shared_ptr<api::LogHandle> handle);
  std::shared_ptr<api::LogHandle> handle_;
};

}  // namespace lakestream
