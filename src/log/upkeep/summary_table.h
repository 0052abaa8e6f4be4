#pragma once

#include <array>
#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "log/fields/log_fields.h"
#include "log/upkeep/log_groups.h"
#include "log/upkeep/membership.h"
#include "log/upkeep/stream_cache.h"
#include "model/default_retention.h"
#include "model/log_schedule.h"

namespace lakestream {

enum class LogJobKind : std::uint8_t { kCompaction, kRetention, kCleaning };

/// All that maintenance remembers of a log.
struct LogRow {
  /// From the metadata store.
  struct Facts {
    model::LogSummary summary;
    std::optional<std::int64_t> record_version;  ///< of the compaction record
    std::vector<QuarantinedRange> quarantined;
    std::uint16_t writer = 0;  ///< the name tag of the oldest waiting record's object
  };
  /// What the last sweep made of it.
  struct Swept {
    int failures = 0;  ///< in a row
    MonotonicTime retry_at = MonotonicTime::min();
    std::optional<std::int64_t> through_ms;  ///< it was to take every record up to this time
    std::int64_t last_ms = 0;                ///< while that is the time of the last record,
    std::int64_t left_until_ms = 0;          ///< what it left is not due before this
  };

  LogId log() const { return facts.summary.log; }
  model::LogVisit& visit(LogJobKind job) { return visits[static_cast<std::size_t>(job)]; }

  NamedLog named;
  Facts facts;
  std::optional<model::RetentionRules> retention;  ///< none if invalid; only for scheduling
  bool compacts = false;                           ///< it is in this process's share of compaction
  bool retains = false;                            ///< and of retention and compaction by key
  std::array<model::LogVisit, 3> visits;
  Swept swept;
  bool deferred = false;                    ///< its last visit left it to a sweep
  Status failure;                           ///< of its last compaction
  std::int64_t pinned_bytes = 0;            ///< by that failure
  std::optional<std::int64_t> lifetime_ms;  ///< set while it is left to retention instead of being compacted
  std::optional<std::int64_t> sweep_by_ms;  ///< as model::WaitingLog::needed_by_ms
  std::optional<Offset> cleaned_at;         ///< `passed` when compaction by key last had nothing to do
  int idle_cleanings = 0;                   ///< such visits in a row

  bool stale = true;  ///< the next refresh reads it
  std::uint64_t hint = 0;
  std::uint64_t listed_in = 0;
  MonotonicTime read_at{};
};

/// The logs that a table has. By default, all are this process's own.
struct TableScope {
  LogShare compaction{0, {}};
  LogShare retention{0, {}};
  bool all = true;      ///< also those of neither share
  bool waiting = true;  ///< whether to find the records that await compaction
};

/// One row for each log, from which every job chooses the logs to visit (docs/adr/0064-one-table-of-logs.md).
/// Thread safety: any thread. Callbacks run under a lock, and must not call the table.
class SummaryTable {
 public:
  /// Nothing: the job must leave the log alone for now.
  using DueMs = std::function<std::optional<std::int64_t>(LogRow&, const model::LogVisit&, std::int64_t now_ms)>;

  /// `runtime` and `meta` outlive this. `every`: the shortest interval of the jobs.
  SummaryTable(Runtime& runtime, MetadataStore& meta, Duration every)
      : runtime_(runtime), meta_(meta), every_(every), refreshing_(runtime) {}

  /// Reads the logs that are new or hinted to have changed, in batches, and a few others in case a hint was lost.
  Task<void> Refresh(OpContext context, std::vector<StreamCache::StreamPtr> streams, TableScope scope);
  void SetDefaultRetention(const model::DefaultRetention& fallback);

  /// Begins a visit to the logs that are due, and to `rechecks` others in rotation, in case a summary misleads. They
  /// stay due until the job sets the visit's `due_ms`.
  std::vector<NamedLog> Choose(LogJobKind job, std::size_t rechecks, const DueMs& due);
  /// By ascending ID.
  void ForEach(const std::function<void(LogRow&)>& use);
  /// Does nothing if the log has left the table.
  void Update(LogId log, const std::function<void(LogRow&)>& change);

  /// Whether a hold keeps the log from being compacted. A callback may call this.
  bool IsHeld(const LogRow& row) const { return has_hold_ && row.facts.summary.TrimsFilesFirst(); }
  /// Grows whenever a log is found to have been appended to, compacted, trimmed or deleted.
  std::uint64_t changes() const { return changes_; }

 private:
  void List(const std::vector<StreamCache::StreamPtr>& streams, const TableScope& scope);
  std::vector<LogId> ChooseReads();
  Task<Status> ReadShard(OpContext context, std::vector<LogId> logs, bool waiting);
  Task<Status> ReadBatch(OpContext context, std::vector<LogId> logs, bool waiting);
  Task<Status> FindOldest(OpContext context, const LogFields* next, LogRow::Facts* facts);

  Runtime& runtime_;
  MetadataStore& meta_;
  const Duration every_;
  std::atomic<std::uint64_t> changes_ = 0;
  std::atomic<bool> has_hold_ = false;
  AsyncMutex refreshing_;  ///< guards the next two
  std::uint64_t listings_ = 0;
  MonotonicTime next_recheck_ = MonotonicTime::min();

  Mutex mutex_;
  std::map<LogId, LogRow> rows_ LS_GUARDED_BY(mutex_);
  std::optional<model::DefaultRetention> default_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream
