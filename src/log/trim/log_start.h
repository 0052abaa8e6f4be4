#pragma once

#include <string>

#include "format/log_start_record.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

// Kafka's log start offset can reach the end of a log, while the trim marker stops at the start of the last index
// record. The difference is kept under LogStartKey (docs/format/gateway-topics.md). LogStart::Effective combines the
// two.

namespace lakestream {

/// The default if there is no record. Errors: corrupt, unimplemented.
Result<LogStart> DecodeLogStart(const ReadAnswer& answer);

/// Raises each field of the record to at least that of `at_least`, by compare-and-set, and returns the record. Writes
/// nothing if no field changes. Errors: fenced, corrupt, unimplemented, unavailable, indeterminate.
Task<Result<LogStart>> UpdateLogStart(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log,
                                      LogStart at_least);

/// UpdateLogStart of `start` alone. Requires: it is not past the end of the log.
Task<Result<Offset>> RaiseLogStart(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, Offset start);

/// Creates a gateway record of a log without holding a lease. If the log is being deleted, the record is removed
/// again. Errors: already_exists, fenced, and the store's.
Task<Status> CreateLogRecord(MetadataStore& meta, OpContext context, LogId log, std::string key, Buffer value);

}  // namespace lakestream
