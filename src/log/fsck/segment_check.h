#pragma once

#include <cstdint>
#include <vector>

#include "log/fsck/fsck_job.h"

namespace lakestream {

/// Whether it is a start record, a table offset or a cleaning record.
bool HasGatewayOffsets(const MetadataRecord& record);

/// Given such a record, checks its offsets against the log. Also checks what compaction by key has stored: a log's
/// start and cleaning records against each other, and its segments' footers; with `deep`, their blocks. Several may run
/// concurrently, so it only adds to `findings` and `bytes_read`.
Task<Status> CheckGatewayOffsets(FsckJob& job, MetadataRecord record, std::vector<Finding>* findings,
                                 std::uint64_t* bytes_read);

}  // namespace lakestream
