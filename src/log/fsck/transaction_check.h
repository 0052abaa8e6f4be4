#pragma once

#include "log/fsck/fsck_job.h"

namespace lakestream {

/// Checks a record of the gateway if it belongs to transactions. For a ledger, that includes the presence of its pages.
Task<Status> CheckTransactionRecord(FsckJob& job, const MetadataRecord& record);

}  // namespace lakestream
