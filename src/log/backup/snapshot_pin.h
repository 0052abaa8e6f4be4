#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "format/backup_pins.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "objstore/object_store.h"

namespace lakestream {

/// The pin hashes of the objects that a copy of the metadata references, and the copy's record count.
struct SnapshotReferences {
  std::uint64_t records = 0;
  std::vector<std::uint64_t> hashes;  ///< ascending
};

/// Also checks the copy, as VerifyLmdbCopy does. Blocks.
Result<SnapshotReferences> ReadSnapshotReferences(const std::string& file);

/// Sets the pin's `objects` and `bytes` from a listing of both roots. If that fails, the size stays unknown.
Task<void> MeasurePin(ObjectStore& wal, ObjectStore& compacted, OpContext context,
                      const std::vector<std::uint64_t>& hashes, BackupPin& pin);

}  // namespace lakestream
