#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "runtime/runtime.h"

namespace lakestream::server {

class MetricSink;

/// Counts the record bytes that each principal sends and reads through this gateway. Thread safety: any thread.
class UserTraffic {
 public:
  struct Bytes {
    std::int64_t in = 0;
    std::int64_t out = 0;
  };
  struct Rate {
    std::string principal;  ///< printable
    Bytes per_second;
  };

  /// How often the users are ranked.
  static constexpr Duration kWindow = std::chrono::seconds(30);
  /// Of further users without a series, only the sum is counted until the next ranking.
  static constexpr std::size_t kMaxCandidates = 10'000;

  /// The `max_series` busiest users get metrics of their own, and the rest are summed. No counter ever falls.
  UserTraffic(Runtime& runtime, std::size_t max_series) : runtime_(runtime), max_series_(max_series) {}

  void Add(std::string_view principal, Bytes bytes);
  /// Over the last one to two windows, in descending order of both directions together.
  std::vector<Rate> Busiest(std::size_t limit) const;
  void Collect(MetricSink& sink) const;

 private:
  struct Entry {
    bool has_series = false;
    Bytes total;  ///< since it got its series
    Bytes current;
    Bytes previous;
  };

  void RankIfDue() const LS_REQUIRES(mutex_);

  Runtime& runtime_;
  const std::size_t max_series_;
  mutable Mutex mutex_;
  mutable std::map<std::string, Entry, std::less<>> entries_ LS_GUARDED_BY(mutex_);
  mutable std::size_t series_ LS_GUARDED_BY(mutex_) = 0;
  mutable MonotonicTime current_since_ LS_GUARDED_BY(mutex_) = runtime_.Now();
  mutable MonotonicTime previous_since_ LS_GUARDED_BY(mutex_) = runtime_.Now();
  Bytes other_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server
