#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "base/mutex.h"
#include "log/compactor/compactor.h"
#include "log/retention/retainer.h"
#include "log/upkeep/log_groups.h"
#include "log/upkeep/membership.h"
#include "log/upkeep/stream_cache.h"
#include "model/visit_schedule.h"

namespace lakestream {

/// The logs that one job of this process must visit, from change hints and from the outcomes of earlier visits.
/// Thread safety: any thread.
class DueLogs {
 public:
  struct Chosen {
    std::vector<NamedLog> logs;
    std::int64_t owned = 0;  ///< logs in the share, due or not
  };

  /// `runtime` and `meta` outlive this. `every` and `max_doublings`: as for model::VisitSchedule.
  DueLogs(Runtime& runtime, MetadataStore& meta, Duration every, int max_doublings)
      : runtime_(runtime), meta_(meta), every_(every), schedule_(every, max_doublings) {}

  /// Chooses among the logs of `share` and `extra`. Makes no store calls. A chosen log stays due until its outcome is
  /// noted.
  Chosen Choose(const std::vector<StreamCache::StreamPtr>& streams, const LogShare& share,
                const std::set<LogId>& extra = {});
  /// Returns true if the log has changed since its previous outcome.
  bool Note(const CompactionOutcome& outcome);
  void Note(const RetentionOutcome& outcome);
  /// `digest`: as for model::VisitSchedule.
  void Note(LogId log, std::uint64_t digest, std::optional<std::int64_t> due_ms);
  /// As model::VisitSchedule::IsNew.
  bool IsNew(LogId log);
  void TrustNextHint(LogId log);
  void MakeDue(LogId log);

  Duration every() const { return every_; }

 private:
  std::optional<MonotonicTime> FromWallClock(std::optional<std::int64_t> ms) const;

  Runtime& runtime_;
  MetadataStore& meta_;
  const Duration every_;
  Mutex mutex_;
  model::VisitSchedule schedule_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream
