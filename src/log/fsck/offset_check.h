#pragma once

#include <vector>

#include "log/fields/log_fields.h"
#include "log/fsck/fsck_job.h"

namespace lakestream {

/// Adds a finding if `field` has an impossible offset (log/fields/stored_offsets.h). The finding has the value for the
/// repair in docs/reference/fsck.md, if there is one.
Task<Status> CheckOffsetRecord(FsckJob& job, LogId log, LogField field, std::vector<Finding>* findings);

}  // namespace lakestream
