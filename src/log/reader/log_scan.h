#pragma once

#include <atomic>
#include <cstdint>
#include <span>

#include "log/reader/part_source.h"
#include "log/reader/scan_history.h"

namespace lakestream {

/// One log's share of a read.
struct LogScan {
  /// `from` is at or above the trim marker, unless trimmed entries are wanted. `known` is a record of the log, which
  /// saves a lookup if it covers `from` and otherwise serves to estimate sizes.
  LogScan(LogId log_id, Offset from, const ReadBounds& read_bounds, IndexRecordPtr known);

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
};

/// Reads logs in windows (docs/adr/0011). A window looks up index records, chooses among them with model::PlanWindow,
/// and fetches each of their objects once. Thread safety: any thread.
class LogScanner {
 public:
  /// All outlive this.
  LogScanner(const ReadCaches& caches, const BackgroundTasks& background, const CacheBudget& budget)
      : caches_(caches), background_(background), budget_(budget) {}

  /// Reads until the scans' bounds are met, `total` is used up, or `pace` ends the read.
  Task<void> Run(OpContext context, std::span<LogScan> scans, model::ReadAllowance* total, ReadPace pace);

 private:
  const ReadCaches& caches_;
  const BackgroundTasks& background_;
  const CacheBudget& budget_;
  std::atomic<std::size_t> lagging_windows_{0};
  ScanHistories histories_;
};

}  // namespace lakestream
