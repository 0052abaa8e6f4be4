#pragma once

#include <string>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

// Kafka's log start offset can reach the end of a log, while the trim marker stops at the start of the last index
// record. The difference is kept under LogStartKey (docs/format/gateway-topics.md). The log start offset is the greater
// of that record and the log's first offset.

namespace lakestream {

/// Offset 0 if there is no record. Errors: corrupt.
Result<Offset> DecodeLogStart(const ReadAnswer& answer);

/// Raises the record to at least `start` and returns its value. Requires: `start` is not past the end of the log.
/// Errors: fenced, corrupt, unavailable, indeterminate.
Task<Result<Offset>> RaiseLogStart(Runtime& runtime, MetadataStore& meta, OpContext context, LogId log, Offset start);

/// Creates a gateway record of a log without holding a lease. If the log is being deleted, the record is removed
/// again. Errors: already_exists, fenced, and the store's.
Task<Status> CreateLogRecord(MetadataStore& meta, OpContext context, LogId log, std::string key, Buffer value);

}  // namespace lakestream
