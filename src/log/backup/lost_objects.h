#pragma once

#include <cstdint>
#include <functional>

#include "log/backup/restore.h"
#include "log/fsck/fsck_job.h"

namespace lakestream {

/// Reports the objects of `wal` with entries that a backup made at `made_ms` lacks. Requires: the job has compared
/// that backup with the objects.
Task<Status> FindLostObjects(FsckJob& job, ObjectStore& wal, std::int64_t made_ms,
                             std::function<void(const LostObject&)> on_lost);

}  // namespace lakestream
