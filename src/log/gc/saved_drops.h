#pragma once

#include <vector>

#include "format/backup_pins.h"
#include "log/gc/collector.h"

namespace lakestream {

/// Removes what was saved of the topics that were dropped before `limit`, unless one of `pins` is of their recovery.
/// A failure is only logged, since it keeps no object.
Task<void> ExpireSavedDrops(CollectorParts parts, OpContext context, WallTime limit, std::vector<BackupPin> pins);

}  // namespace lakestream
