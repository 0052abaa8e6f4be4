#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "log/reader/recency_map.h"
#include "server/group_state/group_lag.h"

namespace lakestream::server::groups {

/// What LagAges has found out about positions, so that repeated measurements converge. Thread safety: any thread.
class AppendTimes {
  friend class LagAges;
  /// The first record at or after a position.
  struct First {
    Offset from = Offset(0);                        ///< there is none between the position and here
    std::optional<std::int64_t> ms = std::nullopt;  ///< unless it is exact, the entry at `from` is at least this old
    bool exact = false;
    bool exists = false;         ///< that entry is known to have a record for consumers
    Offset covered = Offset(0);  ///< of the log at that time
  };

  Mutex mutex_;
  RecencyMap<std::pair<LogId, Offset>, First> firsts_ LS_GUARDED_BY(mutex_);
};

/// One measurement of lag as time: the age of the oldest unread record, by append time
/// (docs/adr/0077-lag-and-stuck-consumers.md). Thread safety: none.
class LagAges {
 public:
  /// What a frequent measurement may read from the bucket, and what any reads at once.
  static constexpr std::size_t kReads = 64;

  /// A slow bucket must not hold up the lag in records, so all reads together take at most `read_time`.
  LagAges(Runtime& runtime, TopicReader reader, AppendTimes& memory, std::int64_t now_ms, Duration read_time,
          std::size_t max_reads = kReads)
      : runtime_(runtime), reader_(reader), memory_(memory), now_ms_(now_ms), time_(read_time), reads_(max_reads) {}

  /// Adds this partition's age to `*age`, by the end of the next Measure. Groups take turns in reading.
  /// `fillers` is the topic's MayHaveFillers.
  void Want(const std::string& group, LogId log, bool fillers, const GroupProgress& progress,
            const std::optional<PartitionRange>& range, LagAge* age);
  std::size_t wanted() const { return wanted_.size(); }
  Task<void> Measure(OpContext context);

 private:
  struct Wanted {
    LogId log;
    Offset position;
    PartitionRange range;
    std::size_t group = 0;  ///< a hash
    LagAge* age = nullptr;
    AppendTimes::First first = {};
    bool tried = false;  ///< another read would not help now

    bool has_gaps() const { return range.hides || first.from < range.covered; }
  };

  bool InDoubt(const Wanted& one) const;
  bool NeedsRead(const Wanted& one) const;
  void Finish(Wanted& one);
  Task<void> ReadIndex(OpContext context, std::span<Wanted* const> some);
  Task<void> ReadEntries(OpContext context, std::span<Wanted* const> some);
  /// The oldest position of each group, then the second oldest of each, and so on.
  std::vector<Wanted*> NextReads();

  Runtime& runtime_;
  const TopicReader reader_;
  AppendTimes& memory_;
  const std::int64_t now_ms_;
  Duration time_;      ///< left
  std::size_t reads_;  ///< left
  std::vector<Wanted> wanted_;
};

}  // namespace lakestream::server::groups
