// Spares idle logs the visit that a job owes to each log that is new to it, as all are after a start. One statement
// covers hundreds of logs, and no object is read. A log that is not found idle, for whatever reason, gets its visit.
#pragma once

#include <vector>

#include "log/compactor/compactor.h"
#include "log/retention/retainer.h"

namespace lakestream {

/// The outcomes that a pass would have for those of the logs in which it would find nothing to do.
Task<std::vector<CompactionOutcome>> FindIdleLogs(Runtime& runtime, MetadataStore& meta, OpContext context,
                                                  std::vector<LogId> logs, model::CompactionOptions options);
/// The same for retention, except that a repacked range counts as expired only once all of it is. Of an outcome, only
/// `after`, `kept_records` and `expires_ms` are set.
Task<std::vector<RetentionOutcome>> FindIdleLogs(Runtime& runtime, MetadataStore& meta, OpContext context,
                                                 std::vector<RetainedLog> logs);

}  // namespace lakestream
