#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/mutex.h"
#include "log/reader/part_source.h"
#include "log/reader/scan_history.h"
#include "runtime/event.h"

namespace lakestream {

/// One log's share of a read.
struct LogScan {
  /// `from` is at or above the trim marker, unless trimmed entries are wanted. `known` is a record of the log, which
  /// saves a lookup if it covers `from` and otherwise serves to estimate sizes.
  LogScan(LogId log_id, Offset from, const ReadBounds& read_bounds, IndexRecordPtr known);

  /// Whether the caller's next read is likely to ask for this log again. A share group, which limits the records,
  /// chooses other logs each time.
  bool comes_back() const { return follows && !bounds.headers_only && bounds.max_records == ReadBounds().max_records; }

  LogId log;
  ReadBounds bounds;
  IndexRecordPtr record;
  Offset start;
  Offset wanted;  ///< where planning goes on
  model::ReadAllowance allowance;
  bool follows = false;  ///< as in model::WindowLog
  ScanHistory history;

  LogRead read;
  Status status;         ///< why the scan ended early; `read` holds the entries before the error
  bool at_end = false;   ///< no record follows: the end of the log, or a gap
  Offset after_missing;  ///< after not_found: the next offset that may exist
  bool worth_reading_ahead = false;
  std::int64_t file_bytes = 0;  ///< about what the log takes from compacted files in a read that has room for it
};

/// Reads logs in windows (docs/adr/0011). A window looks up index records, chooses among them with model::PlanWindow,
/// and fetches each of their objects once. Thread safety: any thread.
class LogScanner {
 public:
  /// All outlive this.
  LogScanner(const ReadCaches& caches, BackgroundTasks& background, const CacheBudget& budget,
             std::int64_t read_ahead_bytes)
      : caches_(caches), background_(background), budget_(budget), read_ahead_bytes_(read_ahead_bytes) {}

  /// Reads until the scans' bounds are met, `total` is used up, or `pace` ends the read.
  Task<void> Run(OpContext context, std::span<LogScan> scans, model::ReadAllowance* total, ReadPace pace);

 private:
  /// The window that a reader is expected to take next.
  struct NextWindow {
    NextWindow(Runtime& runtime, const LogScan& first)
        : log(first.log), start(first.start), looked_up(runtime.executor), may_fetch(runtime.executor) {}

    const LogId log;  ///< with `start`, identifies the read
    const Offset start;
    Event looked_up;
    Event may_fetch;  ///< set after the current window, whose places at the store its packs would otherwise take
  };
  using NextWindowPtr = std::shared_ptr<NextWindow>;

  /// Brings the index records and the packs that a read of `bytes` would take for the scans. Null if there are none.
  NextWindowPtr StartNextWindow(std::vector<LogScan> scans, std::int64_t bytes);
  Task<Status> FetchNextWindow(NextWindowPtr next, std::vector<LogScan> scans, std::int64_t bytes);
  /// The window that was started for these scans, or null.
  NextWindowPtr FindNextWindow(std::span<const LogScan> scans);

  const ReadCaches& caches_;
  BackgroundTasks& background_;
  const CacheBudget& budget_;
  const std::int64_t read_ahead_bytes_;
  std::atomic<std::size_t> lagging_windows_{0};
  std::atomic<std::size_t> windows_ahead_{0};
  ScanHistories histories_;
  Mutex mutex_;
  std::weak_ptr<NextWindow> next_window_ LS_GUARDED_BY(mutex_);  ///< the latest
};

}  // namespace lakestream
