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

/// Gathers the pin hashes of the objects that records reference.
class ReferenceCollector {
 public:
  void Add(std::string_view key, std::string_view value);
  /// Ascending.
  std::vector<std::uint64_t> Finish();

 private:
  std::vector<std::uint64_t> hashes_;
  std::size_t sort_at_ = 1 << 20;  ///< many logs reference the same WAL objects
};

/// Also checks the copy, as VerifyLmdbCopy does. Blocks.
Result<SnapshotReferences> ReadSnapshotReferences(const std::string& file);

/// Sets the pin's `objects` and `bytes` from a listing of both roots. If that fails, the size stays unknown.
Task<void> MeasurePin(ObjectStore& wal, ObjectStore& compacted, OpContext context,
                      const std::vector<std::uint64_t>& hashes, BackupPin& pin);

}  // namespace lakestream
