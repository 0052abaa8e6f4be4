#pragma once

#include <cstdint>
#include <functional>
#include <unordered_map>
#include <vector>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/compactor/compactor.h"
#include "log/retention/retainer.h"
#include "log/upkeep/log_groups.h"
#include "log/upkeep/stored_default.h"
#include "model/retention.h"
#include "runtime/runtime.h"

// A round takes each log of the groups once, or until nothing is left to do. Commands and background jobs make the same.
// What it does is counted into `round` group by group, so that one that fails has still told what it did.

namespace lakestream {

struct CompactionRound {
  CompactionTotals totals;  ///< of all passes
  std::int64_t logs = 0;
  std::int64_t files = 0;   ///< Parquet files written
  bool more = false;        ///< some log has more to do at once
};

/// Adds what another round did.
void AddTo(CompactionRound* sum, const CompactionRound& round);

/// Called once for each outcome, one call at a time.
using CompactionTold = std::function<void(const NamedLog&, const CompactionOutcome&)>;

/// Makes the sweeps that are due, and then a pass, which `drain` repeats for logs that have more to do, until they
/// have passed the ends that they had at the start. Errors: those of
/// LogGroups::Next and Compactor::Pass, with outcomes for the finished logs. The arguments outlive the task.
Task<Status> CompactAll(Compactor& compactor, OpContext context, LogGroups groups, bool drain,
                        CompactionTold told, CompactionRound& round);
using LogEndOffsets = std::unordered_map<LogId, Offset>;
/// The pass for one group. Unless `drain_to` is null, it is repeated as with `drain`.
Task<Status> CompactGroup(Compactor& compactor, OpContext context, std::vector<NamedLog> group,
                          const LogEndOffsets* drain_to, CompactionTold told, CompactionRound& round);

struct RetentionRound {
  std::int64_t logs = 0;
  std::int64_t trimmed_logs = 0;  ///< of which something was trimmed or removed
  std::int64_t records = 0;
  std::int64_t bytes = 0;
  std::int64_t index_records = 0;
  std::int64_t files = 0;
  std::int64_t reclaimed_bytes = 0;
  std::int64_t failed = 0;        ///< logs, and streams with properties that say nothing
};

void AddTo(RetentionRound* sum, const RetentionRound& round);

/// Who is told what a round does, one call at a time.
struct RetentionTold {
  std::function<void(const NamedLog&, const model::RetentionRules&, const RetentionOutcome&)> log;
  /// A stream whose properties cannot be understood: its logs are left alone.
  std::function<void(const StreamMetadata&, const Status&)> refused;
};

/// Errors: those of LogGroups::Next and Retainer::Pass, with outcomes for the logs that were done. What is referred to
/// outlives the task.
Task<Status> RetainAll(Runtime& runtime, MetadataStore& meta, Retainer& retainer, OpContext context, LogGroups groups,
                       RetentionTold told, RetentionRound& round);
/// The same for one group.
Task<Status> RetainGroup(Retainer& retainer, OpContext context, std::vector<NamedLog> group,
                         model::DefaultRetention fallback, RetentionTold told, RetentionRound& round);

}  // namespace lakestream
