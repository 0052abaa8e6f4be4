#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "format/cleaning_record.h"
#include "format/log_start_record.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// The records that say which parts of a log are read from segments.
struct CleaningState {
  Offset marker = Offset(0);
  LogStart start = {};
  CleaningRecord record = {};                          ///< the default if there is none
  std::optional<std::int64_t> version = std::nullopt;  ///< of the cleaning record

  Offset log_start() const { return start.Effective(marker); }
};

/// Errors: fenced (the log is being deleted), corrupt (also if the record does not reach `covered`), unimplemented.
Task<Result<CleaningState>> ReadCleaningState(MetadataStore& meta, OpContext context, LogId log);

/// May be called several times. An error leaves the record as it is.
using CleaningEdit = std::function<Status(CleaningRecord& record)>;

/// Applies `edit` by compare-and-set, creating the record if necessary, and returns the state after it. Writes nothing
/// if nothing changes. Errors: those of `edit` and of ReadCleaningState, unavailable, indeterminate.
Task<Result<CleaningState>> EditCleaningRecord(MetadataStore& meta, OpContext context, LogId log, CleaningEdit edit);

}  // namespace lakestream
