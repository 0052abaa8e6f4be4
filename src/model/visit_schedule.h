#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <unordered_map>
#include <vector>

#include "base/time.h"
#include "lakestream/types.h"

namespace lakestream::model {

/// Chooses the logs that a maintenance pass visits: those that are new, due or hinted to have changed, and a few others
/// in rotation, because hints can be lost. Thread safety: none.
class VisitSchedule {
 public:
  /// Logs that each pass visits without a reason. A deployment with no more logs than this needs no hints.
  static constexpr std::size_t kRechecksPerPass = 32;
  /// Logs share hint counters, so an idle log can be hinted in every pass. Each visit that finds no change doubles the
  /// time for which its hints are ignored, at most this many times.
  static constexpr int kMaxDoublings = 5;

  struct Candidate {
    LogId log;
    std::uint64_t hint = 0;     ///< MetadataStore::ChangeHint, read before the visit
    std::int64_t revision = 0;  ///< a change makes the log due
  };

  /// `every`: the interval between passes.
  explicit VisitSchedule(Duration every, int max_doublings = kMaxDoublings)
      : every_(every), max_doublings_(max_doublings) {}

  /// Returns ascending indexes into `logs`, and forgets all other logs. A chosen log stays due until Visited is called.
  std::vector<std::size_t> Choose(std::span<const Candidate> logs, MonotonicTime now);
  /// `digest` summarizes what the visit found; returns true if it differs from that of the previous visit. `due`: when
  /// the log needs the next visit even if it does not change.
  bool Visited(LogId log, std::uint64_t digest, std::optional<MonotonicTime> due, MonotonicTime now);
  /// Whether no visit of the log has had an outcome since it was listed.
  bool IsNew(LogId log) const;
  /// Hints cause no visit before this time.
  void IgnoreHints(LogId log, MonotonicTime until);
  /// The log is known to have changed, so its next hint counts.
  void TrustNextHint(LogId log);
  /// Makes the next pass visit the log.
  void MakeDue(LogId log);

 private:
  struct State {
    std::uint64_t hint = 0;
    std::int64_t revision = 0;
    std::optional<std::uint64_t> digest;
    MonotonicTime due = MonotonicTime::min();
    MonotonicTime ignore_hints_until = MonotonicTime::min();
    int doublings = 0;
    bool hinted = false;  ///< the current visit follows a hint
    std::uint64_t listed_in = 0;
    std::uint64_t chosen_in = 0;
  };

  const Duration every_;
  const int max_doublings_;
  std::uint64_t pass_ = 0;
  std::unordered_map<LogId, State> logs_;
};

}  // namespace lakestream::model
