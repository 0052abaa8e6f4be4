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
  /// As model::WaitingLog::not_before_ms, until the log changes.
  void Postpone(LogId log, std::int64_t until_ms);
  void MakeDue(LogId log) { due_.MakeDue(log); }

  /// Grows whenever a log is found to have been appended to, compacted or trimmed.
  std::uint64_t changes() const { return changes_; }

 private:
  struct Entry {
    NamedLog named;
    std::uint64_t digest = 0;
    std::optional<model::WaitingLog> waiting;
    std::uint16_t writer = 0;
  };

  Task<void> LookUp(OpContext context, const std::vector<NamedLog>* logs);
  void Note(const NamedLog& log, Offset trim_marker, const LogFields& ends);

  Runtime& runtime_;
  MetadataStore& meta_;
  DueLogs due_;
  std::unordered_map<LogId, Entry> entries_;
  std::uint64_t changes_ = 0;
};

}  // namespace lakestream
