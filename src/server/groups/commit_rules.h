#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "base/mutex.h"
#include "base/time.h"

// Decides whether a commit is a position from before a restore or a topic's re-creation (docs/adr/0060-leaders.md).
// Times in milliseconds count from the Unix epoch. A client whose start is unknown has the start 0.

namespace lakestream::server::groups {

/// How long a client's commits of one partition are lowered. It is the default of max.poll.interval.ms, within which a
/// consumer polls, and thereby validates its position.
inline constexpr Duration kLoweringPeriod = std::chrono::minutes(5);

/// Turns a random UUID into one of version 7, which begins with a time.
std::string WithStartTime(std::string uuid, std::int64_t started_ms);
/// The time in a member ID that ends with such a UUID.
std::optional<std::int64_t> StartOfMember(std::string_view member_id);
/// When the client of a connection started, given what its earlier requests have shown. `opening`: a consumer that
/// has just started would send this request first.
std::int64_t StartOfClient(std::optional<std::int64_t> known, std::string_view member_id, bool opening,
                           std::int64_t now_ms);

/// A commit whose offset lies beyond the end of its leader epoch.
struct DivergingCommit {
  std::int64_t offset = 0;
  std::int64_t epoch_end = 0;
  std::int64_t history_start = 0;  ///< the first offset that the latest event has assigned again
  std::int64_t log_start = 0;
  std::int64_t log_end = std::numeric_limits<std::int64_t>::max();
  std::int64_t stored = -1;  ///< the group's present offset

  std::int64_t started_ms = 0;  ///< of the client
  std::int64_t event_ms = 0;
  std::int64_t now_ms = 0;
  Duration lowered_for{};  ///< since this client's first lowered commit of the partition
};

std::int64_t OffsetToStore(const DivergingCommit& commit);

/// Remembers when the commits of a client and a partition were first lowered. Thread safety: any thread.
class LoweringTimes {
 public:
  explicit LoweringTimes(std::size_t capacity = 100'000) : capacity_(capacity) {}

  /// If the table is full of recent keys, the time of a new key starts with a later call.
  void Note(std::size_t key, MonotonicTime now);
  /// Zero for an unknown key.
  Duration Since(std::size_t key, MonotonicTime now) const;

 private:
  const std::size_t capacity_;
  mutable Mutex mutex_;
  std::map<std::size_t, MonotonicTime> first_ LS_GUARDED_BY(mutex_);
  std::deque<std::size_t> oldest_first_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server::groups
