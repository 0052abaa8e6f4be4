#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <unordered_map>
#include <vector>

#include "log/compactor/sweep.h"
#include "log/upkeep/census.h"
#include "log/upkeep/membership.h"
#include "log/upkeep/rounds.h"

namespace lakestream {

/// Starts sweeps when they are due, and carries them out a step at a time between the passes of a compaction job.
/// Thread safety: none.
class Sweeper {
 public:
  /// `compactor` outlives this. `every`: the interval between passes.
  Sweeper(Compactor& compactor, Duration every);

  /// Does one step of the running sweep, or of one that is due, and sets `round.more` if another should follow at once.
  /// Errors: as Sweep::Step.
  Task<Status> Pass(OpContext context, std::vector<StreamCache::StreamPtr> streams, SweepShare share,
                    CompactionTold told, CompactionRound& round);
  /// Makes the next sweep take all logs, whatever is due and whoever has their share.
  void Urge() { urged_ = true; }
  /// Abandons the running sweep.
  Task<void> Stop();

  bool running() const { return sweep_ != nullptr; }
  /// A sweep is running, or logs that failed in one await their retry.
  bool has_work() const { return running() || !retry_at_.empty() || !retrying_.empty(); }
  /// One process cannot keep up with all logs.
  bool overloaded() const { return overloaded_; }
  /// As Census::changes.
  std::uint64_t changes() const { return census_.changes(); }

 private:
  /// Which logs the running sweep has.
  enum class Kind : std::uint8_t { kAll, kUrged, kBusy, kFailed };

  Task<void> BeginIfDue(OpContext context, std::vector<StreamCache::StreamPtr> streams, SweepShare share);
  void WarnIfLate(const std::vector<model::WaitingLog>& waiting, std::int64_t now_ms);
  SweepRequest Choose(std::vector<model::WaitingLog> waiting, std::int64_t now_ms);
  std::vector<LogId> TakeRetries(const std::vector<model::WaitingLog>& waiting, std::int64_t now_ms);
  void SetAside(LogId log);
  MonotonicTime AfterBackoff(int failures) const;
  void Note(const CompactionOutcome& outcome);
  /// Returns whether another sweep should follow at once.
  bool End(const Status& status, std::size_t sweepers);

  Compactor& compactor_;
  Runtime& runtime_;
  Census census_;
  MonotonicTime next_census_ = MonotonicTime::min();
  MonotonicTime swept_all_until_ = MonotonicTime::min();  ///< the last sweep of all logs counts as recent until then
  bool urged_ = false;
  bool continues_ = false;  ///< the last sweep of all logs was truncated
  bool too_slow_ = false;
  bool overloaded_ = false;
  int failures_ = 0;
  /// Logs that a sweep could not compact. They get sweeps of their own, so that they fill no window of the others.
  std::map<LogId, MonotonicTime> retry_at_;
  std::set<LogId> retrying_;  ///< those whose retry has begun, and has not reached them yet
  int fruitless_retries_ = 0;
  std::optional<std::int64_t> due_through_ms_;    ///< of the sweeps that an overdue record has caused, until they end
  std::optional<std::int64_t> swept_through_ms_;  ///< the same afterwards
  MonotonicTime next_warning_ = MonotonicTime::min();
  std::unordered_map<LogId, std::int64_t> left_until_ms_;  ///< logs in which the last sweep has left records

  std::unique_ptr<Sweep> sweep_;
  Kind kind_ = Kind::kAll;
  std::unordered_map<LogId, NamedLog> named_;
  MonotonicTime began_;
  double covered_seconds_ = 0;  ///< in which the running sweep's bytes were written
  std::int64_t compacted_ = 0;
  std::size_t set_aside_before_ = 0;
};

}  // namespace lakestream
