#pragma once

#include <string>

#include "format/gateway_keys.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "meta/metadata_store.h"

// Whatever removes records of a topic that has a table spares those from the table offset on, for a limited time
// (model::TableWait in model/retention.h). The record only ever lags behind the table, and its absence means offset 0,
// so records are spared from the moment the topic asks for a table.

namespace lakestream {

/// The first offset that the table may lack. Encoded like the trim marker.
inline std::string TableOffsetKey(LogId log) { return GatewayLogKey(log, "table"); }

/// Offset 0 if there is no record. Errors: corrupt.
Result<Offset> DecodeTableOffset(const ReadAnswer& answer);

/// Errors: fenced; precondition_failed or already_exists, if another process has set it meanwhile; the store's.
Task<Status> SetTableOffset(MetadataStore& meta, OpContext context, LogId log, Offset next);

}  // namespace lakestream
