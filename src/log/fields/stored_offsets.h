// The rule for stored offsets that permit a deletion (docs/adr/0070-impossible-offsets.md). A log only grows until it
// is fenced. So a query must list these offsets before LastIndexKey, and WriteFenceKey after it: then no concurrent
// append, trim or drop looks like damage.
#pragma once

#include <optional>

#include "log/fields/log_fields.h"

namespace lakestream {

/// The offset in `field` that no writer can have stored, unless the log has been deleted. `field` is TrimMarkerKey,
/// LogStartKey or TableOffsetKey. A record that cannot be decoded is left to the code that needs its value.
std::optional<Offset> FindImpossibleOffset(const LogFields& fields, LogField field);

/// Errors: corrupt, if there is such an offset and no fence.
Status CheckStoredOffset(const LogFields& fields, LogField field);

inline LogQuery StoredOffsetsQuery() { return LogQuery(TrimMarkerKey, LogStartKey, LastIndexKey, WriteFenceKey); }

/// Checks the trim marker and the log start. Requires: the fields of StoredOffsetsQuery, in that order.
Status CheckStoredOffsets(const LogFields& fields);

/// Reads with one call of the store, and applies CheckStoredOffsets.
Task<Result<LogFields>> ReadCheckedOffsets(MetadataStore& meta, OpContext context, LogId log,
                                           LogQuery query = StoredOffsetsQuery());

}  // namespace lakestream
