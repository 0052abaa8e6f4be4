#pragma once

#include <optional>
#include <string>
#include <unordered_set>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/catalog/catalog_access.h"

namespace lakestream {

/// Spares repeated sweeps from checking every partition ever dropped. Late writes become less likely with time, so a
/// stream that was found clean is checked again only when the age of its tombstone passes a power of two. Only the
/// streams that were not clean take memory. Thread safety: none.
class SweepSchedule {
 public:
  /// Relies on the sweep that some process made at this time, except for the streams of the day before it, which may
  /// not have been clean.
  void ContinueFrom(std::int64_t ms) {
    swept_ms_ = ms;
    recheck_from_ms_ = ms - ToMillis(std::chrono::hours(24));
  }
  void Begin(WallTime now);
  bool IsDue(const MetadataRecord& tombstone) const;
  /// Makes it due in the next sweep.
  void NoteUnclean(const MetadataRecord& tombstone) { found_unclean_.insert(tombstone.key); }
  /// A writer's lease keeps the stream's records.
  void NoteHeld(const StreamIdentifier& id, const MetadataRecord& tombstone);
  /// One such stream of the last sweep, unless all were dropped so recently that their writers may not have noticed.
  const std::optional<StreamIdentifier>& overdue() const { return overdue_; }
  /// The sweep has seen every tombstone. Without this call, all that were due remain so.
  void Complete();
  /// The number of streams that the last complete sweep left unclean.
  std::size_t size() const { return unclean_.size(); }

 private:
  std::int64_t began_ms_ = 0;
  std::unordered_set<std::string> found_unclean_;
  std::optional<StreamIdentifier> overdue_;
  // Of the last complete sweep.
  std::optional<std::int64_t> swept_ms_;
  std::int64_t recheck_from_ms_ = 0;
  std::unordered_set<std::string> unclean_;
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
  Task<Status> SweepTombstones(OpContext context, std::optional<StreamIdentifier> only);
  Task<Status> SweepStream(OpContext context, StreamIdentifier id, MetadataRecord tombstone);
  Task<Status> SweepPartitions(OpContext context, StreamIdentifier id, std::optional<Partition> home,
                               std::string first_key);

  CatalogAccess access_;
  SweepSchedule* schedule_;
  SweepReport report_;
  Status first_failure_;  ///< of one stream
};

}  // namespace lakestream
