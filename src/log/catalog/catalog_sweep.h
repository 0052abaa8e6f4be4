#pragma once

#include <optional>
#include <string>
#include <unordered_map>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/catalog/catalog_access.h"

namespace lakestream {

/// Spares repeated sweeps from checking every partition ever dropped. Late writes become less likely with time, so a
/// stream that was found clean is checked again once its tombstone is twice as old. Thread safety: none.
class SweepSchedule {
 public:
  bool IsDue(const MetadataRecord& tombstone, WallTime now) const;
  void NoteClean(const MetadataRecord& tombstone, WallTime now);

 private:
  std::unordered_map<std::string, WallTime> clean_at_;  ///< by tombstone key
};

/// Goes through the tombstones of streams and removes what is left of them: drops that were cut short, partitions that a
/// slow creation or growth made after the drop had passed, index records that were written after a log was deleted. A
/// log with a lease record is left alone. Only what this project dropped, or a drop that was to purge.
class CatalogSweep {
 public:
  /// `schedule` outlives this; without one, every dropped stream is checked.
  explicit CatalogSweep(CatalogAccess access, SweepSchedule* schedule = nullptr) : access_(access), schedule_(schedule) {}

  /// One stream or topic, or all of all namespaces; one that fails stops no other.
  /// Errors: the first one, as indeterminate once there was a dropped stream to look at.
  Task<Result<SweepReport>> Run(OpContext context, std::optional<StreamIdentifier> only);

 private:
  Task<Status> SweepAll(OpContext context);
  Task<Status> SweepNamespace(OpContext context, std::string ns, std::optional<std::string> only);
  Task<Status> SweepStream(OpContext context, StreamIdentifier id, MetadataRecord tombstone);
  Task<Status> SweepPartitions(OpContext context, StreamIdentifier id, std::string first, std::string end,
                               std::string prefix);

  CatalogAccess access_;
  SweepSchedule* schedule_;
  SweepReport report_;
  Status first_failure_;  ///< of one stream
};

}  // namespace lakestream
