#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>

#include "log/compactor/sweep.h"
#include "log/upkeep/rounds.h"
#include "log/upkeep/summary_table.h"

namespace lakestream {

/// Starts sweeps when they are due, and carries them out a step at a time between the passes of a compaction job.
/// Thread safety: none.
class Sweeper {
 public:
  /// Both outlive this.
  Sweeper(Compactor& compactor, SummaryTable& table)
      : compactor_(compactor), runtime_(compactor.parts().runtime), table_(table) {}

  /// Does one step of the running sweep, or of one that is due, and sets `round.more` if another should follow at once.
  /// Refresh the table first. Errors: as Sweep::Step.
  Task<Status> Pass(OpContext context, SweepShare share, CompactionTold told, CompactionRound& round);
  /// Makes the next sweep take this log, whether or not it is due and whoever has its share.
  void Urge(LogId log) { urged_.insert(log); }
  /// Abandons the running sweep.
  Task<void> Stop();

  bool running() const { return sweep_ != nullptr; }
  /// One process cannot keep up with all logs.
  bool overloaded() const { return overloaded_; }

 private:
  struct Member {
    NamedLog named;
    std::optional<CompactionOutcome::Kind> outcome;  ///< the latest
    bool urged = false;
  };

  model::SweepChoice Choose(const std::vector<model::WaitingLog>& waiting, model::SweepSituation situation);
  void BeginIfDue(const SweepShare& share);
  MonotonicTime AfterBackoff(int failures) const;
  /// Returns whether another sweep should follow at once.
  bool End(const Status& status, std::size_t sweepers);

  Compactor& compactor_;
  Runtime& runtime_;
  SummaryTable& table_;
  MonotonicTime retry_at_ = MonotonicTime::min();         ///< after a sweep that failed as a whole
  MonotonicTime swept_all_until_ = MonotonicTime::min();  ///< the last sweep of all logs counts as recent until then
  std::optional<model::SweepChoice> truncated_;           ///< that sweep, if it has left a rest
  std::set<LogId> urged_;
  bool too_slow_ = false;
  bool overloaded_ = false;
  int failures_ = 0;

  std::unique_ptr<Sweep> sweep_;
  model::SweepChoice choice_;  ///< of the running sweep, or the last one
  std::map<LogId, Member> members_;
  MonotonicTime began_;
  MonotonicTime members_retry_at_;  ///< when the compactor takes all of its failed logs again
  double covered_seconds_ = 0;      ///< in which its bytes were written
  std::int64_t compacted_ = 0;
};

}  // namespace lakestream
