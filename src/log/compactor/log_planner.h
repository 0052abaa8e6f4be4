#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "log/compactor/compaction_look.h"
#include "log/compactor/range_work.h"
#include "meta/metadata_store.h"
#include "model/compaction_plan.h"
#include "runtime/runtime.h"

namespace lakestream {

/// A plan that has been given the records that end at or below `end`, all of which have settled.
struct PlanProgress {
  model::CompactionPlan plan;
  Offset end;
};

/// What to do with a log, and the index records of the range, if there is one to compact.
struct LogPlan {
  model::CompactionDecision decision;
  std::vector<RangeRecord> records;
  ScanDigest digest;  ///< of `records`
  std::optional<PlanProgress> progress;
};

/// Plans the next range of a log (C1). `now_ms`: by the clock of the store. Errors: corrupt, unavailable.
/// With `from`, only later records are scanned, so the result is not for acting on.
Task<Result<LogPlan>> PlanLog(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, CompactionLook look,
                              model::CompactionOptions options, std::int64_t now_ms, const PlanProgress* from = nullptr);

/// Whether C1 still holds of a range. Its records are transferred only if they no longer have the `planned` digest.
/// Errors: corrupt, unavailable.
Task<Result<model::RangeCheck::Answer>> CheckRange(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log,
                                                   CompactionRange range, std::int64_t cumulative_after,
                                                   ScanDigest planned, Offset trim_marker);

/// The payload bytes of all WAL objects that the log's RAW records name, those of other logs in them too: what cannot be
/// deleted while it is not compacted. Records that cannot be read, now or at all, are left out.
Task<std::int64_t> PinnedBytes(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log);

}  // namespace lakestream
