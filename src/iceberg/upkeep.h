#pragma once

#include <cstdint>
#include <optional>

#include "iceberg/table.h"

namespace lakestream::iceberg {

/// If the table's folder was moved or copied, commits a snapshot that refers to the files at their new place and
/// expires all others. Requires: the table exists. Errors: unimplemented, if another engine has changed the table.
Status Relocate(Table& table);

/// Keeps a table's numbers of manifests and files low. Blocks; not thread-safe.
class TableUpkeep {
 public:
  explicit TableUpkeep(std::int64_t file_bytes) : file_bytes_(file_bytes) {}

  /// Does a bounded amount of what is due, and returns true if more is due. Call it after commits. With `thorough` it
  /// reloads the table and also does what is not urgent. Losing a race with another writer is no error.
  Result<bool> Run(Table& table, bool thorough);
  /// Whether the table's retention needs a Run, although nothing was committed.
  bool ExpiryDue(const Table& table) const;

 private:
  /// Applies the table's retention. Returns true if more is due.
  Result<bool> Expire(Table& table);

  const std::int64_t file_bytes_;
  std::optional<std::int64_t> swept_commit_;
  bool more_ = false;
  // As of the last expiry.
  TableRetention retention_;
  MonotonicTime next_expiry_ = MonotonicTime::min();
  std::int64_t expiry_commit_ = 0;
  std::int64_t swept_oldest_ = 0;  // the ID of the oldest snapshot at the last sweep
};

}  // namespace lakestream::iceberg
