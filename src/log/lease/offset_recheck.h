// Appends would make an impossible offset look valid (log/fields/stored_offsets.h). The writer checks a log whenever it
// takes a lease, so these functions stop its appends by invalidating the lease that it holds.
#pragma once

#include <vector>

#include "log/lease/held_lease.h"
#include "log/lease/lease_keeper.h"

namespace lakestream {

inline constexpr Duration kOffsetRecheckInterval = std::chrono::seconds(10);

/// For code that has met damage of any kind in `log`. Reads the store only if this process appends to the log.
Task<void> RecheckOffsets(MetadataStore& meta, LeaseKeeper& leases, OpContext context, LogId log);

/// Checks a bounded number of the logs that were written since their last check, with one call per shard. This covers
/// a process that neither reads nor maintains them.
Task<void> RecheckWrittenLogs(Runtime& runtime, MetadataStore& meta, OpContext context, std::vector<HeldLeasePtr> held);

}  // namespace lakestream
