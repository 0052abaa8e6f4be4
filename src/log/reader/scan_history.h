#pragma once

#include <optional>
#include <utility>

#include "base/mutex.h"
#include "log/reader/cache_budget.h"
#include "log/reader/log_reader.h"
#include "log/reader/recency_map.h"

namespace lakestream {

/// How long an impatient read waits for a log that is known to be slow. Its fetch continues into the cache, where a
/// later read finds it. With a cache too small for that, the log would never advance, so it gets the `usual` time.
inline Duration SlowLogPatience(const CacheBudget& cache, Duration usual) {
  constexpr std::int64_t kMinCacheBytes = std::int64_t{6} << 20;
  return cache.limit() < kMinCacheBytes ? usual : std::chrono::milliseconds(20);
}

/// How earlier reads of a log at one offset have fared.
struct ScanHistory {
  bool slow() const { return failing_since && !damaged; }

  std::optional<MonotonicTime> left_at;        ///< when a read first ended there, before the end of the log
  std::optional<MonotonicTime> failing_since;  ///< its next object is damaged, unavailable or slow
  MonotonicTime failed_at;
  bool passed_over = false;  ///< the last read gave it no entries
  bool damaged = false;      ///< the store responded, so waiting for it again costs little
};

/// The histories of the logs that a read has failed on or left before their end. Thread safety: any thread.
class ScanHistories {
 public:
  ScanHistory Recall(LogId log, Offset at, MonotonicTime now);
  /// Records a read that ended with `status`. Returns whether that is a timeout which a caller with other logs should
  /// not report yet.
  bool Remember(LogId log, Offset from, const LogRead& read, const Status& status, bool left, MonotonicTime now);

 private:
  Mutex mutex_;
  RecencyMap<std::pair<LogId, Offset>, ScanHistory> histories_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream
