#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "log/compactor/compactor.h"
#include "log/compactor/section_sort.h"
#include "log/compactor/wal_window.h"

namespace lakestream {

struct SweepRequest {
  std::vector<LogId> logs;
  std::int64_t through_ms = INT64_MAX;  ///< records that were created later are left
  bool one_range = false;               ///< of each log, unless the logs are so many that they are sorted
  int halvings = 0;                     ///< of the amount that one sweep takes; for a retry
  /// Records that were created by this time are taken even if they are their log's last, or share no objects.
  std::optional<std::int64_t> due_through_ms = std::nullopt;
};

/// Whether to repeat a pass for the log at once. That is not so if its range ended at a record that had not settled:
/// each further pass would write a file of the few records that have settled since.
bool NeedsAnotherPass(const CompactionOutcome& outcome);

/// The most payload that one sweep of so many logs takes.
std::int64_t MaxSweepBytes(const CompactorOptions& options, std::size_t logs);

/// Compacts logs that share WAL objects, and reads each object once however many they are (docs/adr/0061-sweeps.md).
/// It sorts their sections by log, and then makes ordinary passes that read from the sort. Logs are claimed only in
/// those passes. Thread safety: one caller at a time.
class Sweep {
 public:
  /// `compactor` outlives this.
  Sweep(Compactor& compactor, SweepRequest request) : compactor_(compactor), request_(std::move(request)) {}

  /// Does a bounded amount of work. Errors, which end the sweep: as Compactor::Pass, and those of the stores while it
  /// sorts. What was compacted stays so. `totals` outlives the call.
  Task<Status> Step(OpContext context, CompactionObserver observer, CompactionTotals* totals);
  /// Deletes the temporary objects of a sweep that is not done, and ends it.
  Task<void> Abandon();

  bool done() const { return phase_ == Phase::kDone; }
  /// It has left records that the request includes, because they were too many.
  bool truncated() const { return window_.truncated; }
  /// The logs that a pass left without an outcome, because they had failed before or their shard did not respond.
  const std::set<LogId>& skipped() const { return skipped_; }

 private:
  enum class Phase : std::uint8_t { kScan, kSort, kWrite, kDone };

  Task<Status> Scan(OpContext context);
  Task<Status> Sort(OpContext context, CompactionTotals* totals);
  Task<Status> BeginPart(OpContext context, CompactionTotals* totals);
  Task<Status> Write(OpContext context, CompactionObserver observer, CompactionTotals* totals);
  std::vector<SectionSort::Part> FineParts(const SectionSort::Part& logs) const;
  void QueuePasses(const std::vector<SectionSort::Part>& parts);

  Compactor& compactor_;
  SweepRequest request_;
  Phase phase_ = Phase::kScan;
  WalWindow window_;
  SectionSort::ObjectNumbers numbers_;
  std::size_t next_object_ = 0;

  /// If the window exceeds scratch space, the objects are first sorted into coarse parts that each fit it.
  std::unique_ptr<SectionSort> coarse_;
  std::vector<SectionSort::Part> coarse_parts_;
  std::uint32_t next_part_ = 0;
  /// Its parts fit memory, or have one log.
  std::unique_ptr<SectionSort> fine_;
  std::deque<std::vector<LogId>> passes_;
  std::set<LogId> skipped_;
};

}  // namespace lakestream
