#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/spare_node.h"
#include "log/writer/section.h"

namespace lakestream {

/// Appends and sections that wait for an object, by log. Guarded by the writer's mutex.
class AppendQueue {
 public:
  /// A log waits for a staged flush while nothing that it has queued has met a `limit`, and otherwise for an object.
  void Add(PendingAppendPtr append, std::optional<StagingLimit> limit = StagingLimit::kExcluded);
  /// Takes it out again; false when it is in a section already.
  bool Remove(const PendingAppendPtr& append);
  /// Puts back a section that needs a new object, before everything else of its log.
  void AddSection(SectionPtr section, MonotonicTime now);

  /// A blocked log keeps its place but is in no flush.
  void Block(LogId log);
  void Unblock(LogId log);
  bool IsBlocked(LogId log) const { return blocked_logs_.contains(log); }
  /// PendingAppend::cost of everything queued for blocked logs.
  std::int64_t blocked_cost() const { return blocked_.bytes + blocked_.entries * PendingAppend::kOverhead; }

  /// What the next flush would take.
  std::int64_t ready_entries() const { return ready_.entries; }
  std::int64_t ready_bytes() const { return ready_.bytes; }
  std::int64_t ready_logs() const { return static_cast<std::int64_t>(ready_logs_.size()); }
  /// When the append that the next object would start with was queued.
  MonotonicTime oldest_ready() const;
  /// Requires: ready_logs() > 0.
  LogId oldest_ready_log() const { return ready_logs_.begin()->second; }
  /// The same for a staged flush. The `ready` figures leave these logs out.
  std::int64_t staged_entries() const { return staged_.entries; }
  std::int64_t staged_logs() const { return static_cast<std::int64_t>(staged_logs_.size()); }
  /// Requires: staged_logs() > 0.
  MonotonicTime oldest_staged() const { return logs_.at(staged_logs_.begin()->second).appends.front()->queued_at; }
  /// What staged flushes will charge to the budget for the queue, including its blocked logs.
  std::int64_t staged_cost() const { return staged_cost_; }
  /// The same for the limit on catching up, which pays for all that a log has queued if it has admitted any of that.
  std::int64_t catch_up_cost() const { return catch_up_cost_; }
  bool CatchesUp(LogId log) const;
  bool empty() const { return logs_.empty(); }
  /// Whether an append to `log` with a turn of at most `turn` is queued.
  bool HasUpTo(LogId log, std::uint64_t turn) const;

  /// Takes the sections of one object, in log-id order. Logs that have waited longest go first and, where possible,
  /// whole, which keeps index records few. The object ends with the entry that takes it to `target_bytes`; it grows
  /// by up to an eighth to avoid leaving a small remainder. A log gives one section at most, so what it has behind a
  /// section of its own stays queued.
  std::vector<SectionPtr> TakeObject(std::int64_t target_bytes);
  /// Takes the sections of one staged object from the logs that `is_free` accepts, in log-id order. It ends with the
  /// entry that takes it to `target_bytes`. Logs that catch up get only the room that the others leave. If they are
  /// many, they would slow the others' commit, so they wait for the next object, but never twice in a row.
  std::vector<SectionPtr> TakeStaged(std::int64_t target_bytes, const std::function<bool(LogId)>& is_free);

  /// Takes out the appends of a log that come from one of these callers, from `first_turn` on.
  std::vector<PendingAppendPtr> TakeByCaller(LogId log, const std::set<CallerId>& callers, std::uint64_t first_turn = 0);
  /// Takes out every append that is in no section yet.
  std::vector<PendingAppendPtr> TakeAllAppends();

 private:
  struct Counts {
    std::int64_t entries = 0;
    std::int64_t bytes = 0;
  };
  struct OfLog {
    std::deque<PendingAppendPtr> appends;
    SectionPtr section;
    MonotonicTime section_queued_at{};
    Counts counts;
    bool blocked = false;
    bool catches_up = false;
    std::optional<StagingLimit> limit;        ///< why it waits for an object
    std::optional<std::uint64_t> ready_turn;  ///< its key in ready_logs_ or staged_logs_

    /// Requires: counts.entries > 0.
    std::uint64_t FirstTurn() const { return (section ? section->entries.front() : appends.front())->turn; }
  };
  using Logs = std::map<LogId, OfLog>;

  void Count(OfLog& of_log, std::int64_t entries, std::int64_t bytes);
  void Settle(Logs::iterator of_log);
  void SetBlocked(Logs::iterator of_log, bool blocked);
  /// Settle must follow.
  void SetLimit(Logs::iterator of_log, std::optional<StagingLimit> limit, bool catches_up = false);
  void Unlist(Logs::iterator of_log);
  /// Stops once the section has `enough_bytes`.
  SectionPtr TakeSection(OfLog& of_log, LogId log, std::int64_t enough_bytes);

  Logs logs_;
  SpareNode<Logs> spare_log_;
  std::set<std::pair<std::uint64_t, LogId>> ready_logs_;  ///< by the turn of their first append
  std::set<std::pair<std::uint64_t, LogId>> staged_logs_;
  std::set<LogId> blocked_logs_;
  Counts ready_;
  Counts staged_;
  Counts blocked_;
  std::int64_t staged_cost_ = 0;
  std::int64_t catch_up_cost_ = 0;
  bool catch_up_passed_over_ = false;
};

}  // namespace lakestream
