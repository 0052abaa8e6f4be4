#pragma once

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <vector>

#include "log/reader/background_tasks.h"
#include "log/reader/log_index.h"
#include "log/reader/recency_map.h"

namespace lakestream {

/// Remembers where logs ended, so that waiting for many logs costs store calls only for those that changed.
///
/// A call whose logs span several shards looks each shard up on its own, in the background, and stops waiting for one
/// that has been silent for too long. Its logs then get unavailable; from Await, after a few seconds of their last
/// known extent.
/// Thread safety: any thread.
class LogWatch {
 public:
  /// All outlive this. A lookup is trusted for `max_age`, while the log's change hint stays the same.
  LogWatch(Runtime& runtime, MetadataStore& meta, LogIndex& index, BackgroundTasks& background, Duration max_age)
      : runtime_(runtime), meta_(meta), index_(index), background_(background), max_age_(max_age) {}

  /// As LogIndex::Ends with fences checked; remembers the results. A log on a silent shard gets SilentShard. That comes
  /// sooner if the log is known to have unread entries and another target can be read: the caller then comes back.
  /// `among_others`: the caller also has logs on other shards, so even a single shard is not waited for.
  Task<Result<std::vector<Result<LogEnds>>>> LookUp(OpContext context, const std::vector<ReadTarget>* targets,
                                                    bool among_others);

  /// Waits until a target is ready or `wait_until` has come, and returns the last known extent of every target.
  Task<Result<std::vector<Result<LogExtent>>>> Await(OpContext context, const std::vector<ReadTarget>* targets,
                                                     MonotonicTime wait_until);

  /// Whether a read of the target would return an entry or an error.
  static bool Ready(const ReadTarget& target, const Result<LogExtent>& extent);

  bool SpansShards(const std::vector<ReadTarget>& targets) const;

  /// Records that this process reads the log. LookUp does so too.
  void NoteInterest(LogId log);
  bool HasInterest(LogId log);
  bool HasAnyInterest();

 private:
  struct Known {
    std::uint64_t hint = 0;  ///< taken before the lookup, so that no change falls between the two
    MonotonicTime at = MonotonicTime::min();
    Result<LogExtent> extent = LogExtent();
  };

  struct Looked {
    std::vector<Known> known;  ///< if the lookup failed, each has its status
    std::vector<IndexRecordPtr> last;
    Status status;
  };
  /// The lookup of a call's logs on one shard.
  struct ShardLookup {
    std::vector<std::size_t> positions;  ///< among the call's targets
    Future<Looked> result;
    MonotonicTime silent_since;                    ///< when the shard's oldest lookup in flight began
    MonotonicTime give_up = MonotonicTime::max();  ///< set if the shard's previous lookup failed
  };

  /// Starts lookups of the targets at `positions`, by shard if `split` is set. Otherwise it also waits for the result.
  Task<std::vector<ShardLookup>> StartLookups(OpContext context, const std::vector<ReadTarget>* targets,
                                              std::vector<std::size_t> positions, bool split);
  /// `shard` is set if the lookup is registered in in_flight_.
  Task<Status> RunLookup(OpContext context, std::vector<LogId> logs, Future<Looked> result,
                         std::optional<std::pair<ShardId, MonotonicTime>> shard);
  /// Waits for each shard until it has been silent for `patience`. Fails if the context ends, or if all shards failed
  /// and `whole` says that they hold all of the call's logs.
  Task<Status> AwaitLookups(OpContext context, const std::vector<ShardLookup>* lookups, Duration patience, bool whole);
  Result<LogExtent> LastKnown(LogId log);
  /// Brings `known` up to date for each target. `first`: nothing is in it yet.
  Task<Status> Refresh(OpContext context, const std::vector<ReadTarget>* targets, std::vector<Known>* known,
                       bool first);
  /// Waits until the hint of one target changes, at most until the context's deadline.
  Task<Status> AwaitHints(OpContext context, const std::vector<ReadTarget>* targets, const std::vector<Known>* known);
  void ExpireLocked(MonotonicTime now);

  Runtime& runtime_;
  MetadataStore& meta_;
  LogIndex& index_;
  BackgroundTasks& background_;
  const Duration max_age_;
  std::mutex mutex_;
  RecencyMap<LogId, Known> logs_;                              ///< every log with recent interest
  std::map<ShardId, std::multiset<MonotonicTime>> in_flight_;  ///< when each shard's running lookups began
  std::map<ShardId, MonotonicTime> failed_at_;                 ///< of the shards whose latest lookup failed
};

}  // namespace lakestream
