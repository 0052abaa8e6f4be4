#pragma once

#include <cstdint>
#include <functional>
#include <unordered_map>
#include <vector>

#include "log/fields/log_fields.h"
#include "log/upkeep/due_logs.h"
#include "model/sweep_plan.h"

namespace lakestream {

/// What awaits compaction in every log, from four lookups per log that has changed. Thread safety: none.
class Census {
 public:
  /// `runtime` and `meta` outlive this. `every`: the interval between passes.
  Census(Runtime& runtime, MetadataStore& meta, Duration every)
      : runtime_(runtime), meta_(meta), due_(runtime, meta, every, 0) {}

  /// Returns the number of logs that it looked up. Those of a shard that does not respond stay as they were.
  Task<std::size_t> Refresh(OpContext context, std::vector<StreamCache::StreamPtr> streams);

  /// The logs with waiting records, by ascending ID. `takes` gets the name tag of the first record's writer.
  std::vector<model::WaitingLog> Waiting(const std::function<bool(std::uint16_t)>& takes) const;
  /// Requires: Waiting has returned the log since the last Refresh.
  const NamedLog& Named(LogId log) const { return entries_.at(log).named; }
  /// Whether a hold keeps the log from being compacted. Requires: as Named.
  bool IsHeld(LogId log) const { return has_hold_ && entries_.at(log).trims_files_first; }
  /// As model::WaitingLog::not_before_ms, until the log changes.
  void Postpone(LogId log, std::int64_t until_ms);
  void MakeDue(LogId log) { due_.MakeDue(log); }

  /// Grows whenever a log is found to have been appended to, compacted or trimmed.
  std::uint64_t changes() const { return changes_; }

 private:
  struct Entry {
    NamedLog named;
    std::optional<std::int64_t> record_version;  ///< of the compaction record
    Offset passed;                               ///< no record that ends at or below this waits
    Offset marker;
    std::vector<Offset> quarantined_ends;
    bool trims_files_first = false;  ///< compaction begins with a hard trim, which may have to delete files
    std::uint64_t digest = 0;
    std::optional<model::WaitingLog> waiting;
    std::uint16_t writer = 0;
  };

  Task<void> LookUp(OpContext context, std::vector<LogId> logs);
  Task<Result<std::optional<model::PlanRecord>>> FindOldest(OpContext context, const LogFields* ends, Entry* entry);
  void Note(const LogFields& ends, const std::optional<model::PlanRecord>& oldest, Entry& entry);

  Runtime& runtime_;
  MetadataStore& meta_;
  DueLogs due_;
  std::unordered_map<LogId, Entry> entries_;
  std::uint64_t changes_ = 0;
  bool has_hold_ = false;
};

}  // namespace lakestream
