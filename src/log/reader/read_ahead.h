#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "log/reader/background_tasks.h"
#include "log/reader/log_scan.h"
#include "log/reader/part_source.h"
#include "log/reader/recency_map.h"
#include "runtime/semaphore.h"

namespace lakestream {

/// Fetches ahead of sequential readers. A read that starts where an earlier read of the same log ended continues a
/// stream. A stream's window grows with what it has read, up to an equal share of the budget. Where that share is too
/// small, compacted files are fetched one turn ahead instead: what the next reads will take of the logs that they serve
/// (docs/adr/0081). Errors are ignored: the read that needs the data fetches it again and reports them.
/// Thread safety: any thread.
class ReadAhead {
 public:
  struct FinishedRead {
    LogId log;
    Offset from;
    Offset next;
    std::int64_t bytes = 0;
    bool more = false;            ///< the read ended at one of its size bounds, not at the end of the data
    bool many_logs = false;       ///< small sections are left to the next read, which coalesces them across logs
    std::int64_t file_bytes = 0;  ///< as in LogScan
    std::int64_t file_logs = 0;   ///< the logs of the call that are in compacted files
  };

  /// Does nothing unless `background` is running. All outlive this.
  ReadAhead(const ReadCaches& caches, BackgroundTasks& background, std::int64_t budget_bytes);

  void OnRead(const FinishedRead& read);
  /// Starts the next turns of a read that took `bytes`. Follows OnRead for each of its logs.
  void OnScans(std::span<const LogScan> scans, std::int64_t bytes);
  /// As LogReader::Prefetch.
  void Prefetch(LogId log, std::string location, std::int64_t region_bytes);

 private:
  /// Offsets of one part that one task fetches.
  struct Slice {
    Offset from;
    Offset until;
    std::int64_t bytes = 0;  ///< an estimate
    bool fetched = true;     ///< false: it is left to the read
  };
  /// Guarded by `mutex_`, except for the constant `log`.
  struct Stream {
    LogId log;
    Offset position;           ///< where the next read will start
    std::deque<Slice> issued;  ///< those that end above `position`
    std::int64_t issued_bytes = 0;
    std::int64_t read_bytes = 0;
    std::int64_t next_slice_bytes = 0;  ///< the slice that last did not fit the window
    Offset resume_at;                   ///< nothing is fetched until the reader has come this far
    std::int64_t file_bytes = 0;
    std::int64_t file_logs = 0;
    bool many_logs = false;
    bool pumping = false;
    bool closed = false;
  };
  using StreamPtr = std::shared_ptr<Stream>;
  using StreamKey = std::pair<LogId, Offset>;

  std::int64_t WindowLocked(const Stream& stream) const LS_REQUIRES(mutex_);
  bool HasRoomLocked(const Stream& stream) const LS_REQUIRES(mutex_);
  void EndTurnLocked(StreamKey key) LS_REQUIRES(mutex_);
  bool AwaitsTurn(StreamKey key);
  /// Where the next slice starts. If the window is full, nothing, and the pump must end.
  std::optional<Offset> NextOffset(Stream& stream);
  /// Cuts a slice from the part and adds it to the window, if it fits.
  std::optional<Slice> Issue(Stream& stream, ReadPart& part, Offset at);

  /// Walks the index and starts slices until the window is full.
  Task<Status> Pump(StreamPtr stream);
  Task<Status> FetchTurn(LogId log, Offset from, ReadBounds bounds, IndexRecordPtr known);
  /// Both release a slot.
  Task<Status> FetchSlice(ReadPartPtr part, Slice slice);
  Task<Status> FetchSection(LogId log, std::string location, std::int64_t region_bytes);

  const ReadCaches& caches_;
  BackgroundTasks& background_;
  const std::int64_t budget_bytes_;
  AsyncSemaphore slots_;  ///< slices in flight
  Mutex mutex_;
  RecencyMap<StreamKey, std::int64_t> first_reads_
      LS_GUARDED_BY(mutex_);  ///< bytes of reads that nothing has continued yet, by their end
  RecencyMap<StreamKey, StreamPtr> streams_ LS_GUARDED_BY(mutex_);   ///< by position
  RecencyMap<StreamKey, std::int64_t> turns_ LS_GUARDED_BY(mutex_);  ///< bytes that are fetched for a log's next read
  std::int64_t turn_bytes_ LS_GUARDED_BY(mutex_) = 0;
};

}  // namespace lakestream
