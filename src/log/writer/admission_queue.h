#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <vector>

#include "log/writer/append_queue.h"
#include "log/writer/pending_append.h"

namespace lakestream {

/// The writer's memory budget, and the backlog of appends that do not fit into it yet. Appends are admitted in call
/// order, except that blocked logs together get only a quarter of the budget: their further appends are held aside, so
/// that one unresolved index put does not stop the other logs. Logs on suspect shards share a ration of the same size,
/// which also counts their appends in flight. Guarded by the writer's mutex.
class AdmissionQueue {
 public:
  /// `queue` receives what is admitted, and outlives this.
  AdmissionQueue(std::int64_t budget, const AppendQueue& queue) : budget_(budget), queue_(queue) {}

  /// An entry larger than the budget would wait forever, so it is charged the whole budget.
  std::int64_t CostOf(const PendingAppend& append) const { return std::min(append.cost(), budget_); }
  std::int64_t CostOf(const Section& section) const;
  void Charge(std::int64_t cost) { used_ += cost; }
  void Release(std::int64_t cost) { used_ -= cost; }

  /// Charges a new append if nothing is ahead of it and it fits.
  bool TryAdmit(PendingAppend& append);
  /// Adds it to the backlog.
  void Defer(PendingAppendPtr append);
  /// Charges and returns the next append of the backlog, or null if there is none that fits.
  PendingAppendPtr AdmitNext();
  /// The log is no longer blocked: its appends return to their places in the backlog.
  void Resume(LogId log);
  /// Replaces the test for logs on suspect shards; null if there are none.
  void SetSuspects(std::function<bool(LogId)> is_suspect);
  /// The append has an outcome. Requires: append.rationed.
  void ReturnRation(const PendingAppend& append);

  /// Requires: append.backlogged.
  void Remove(PendingAppend& append);
  /// Removes matching appends from the backlog, and returns those of each log in call order.
  std::vector<PendingAppendPtr> TakeIf(const std::function<bool(const PendingAppend&)>& matches);
  /// Whether the backlog has an append to `log` with a turn of at most `turn`.
  bool HasUpTo(LogId log, std::uint64_t turn) const;

  std::int64_t used() const { return used_; }
  std::int64_t backlog() const { return backlog_; }
  /// Waiting to fill objects better would soon make callers wait.
  bool under_pressure() const { return !waiting_.empty() || used_ >= budget_ - budget_ / 4; }

 private:
  using ByTurn = std::map<std::uint64_t, PendingAppendPtr>;

  bool MustHold(const PendingAppend& append) const;
  void Admit(PendingAppend& append);

  const std::int64_t budget_;
  const AppendQueue& queue_;
  std::int64_t used_ = 0;
  std::int64_t backlog_ = 0;
  std::function<bool(LogId)> is_suspect_;
  std::int64_t rationed_ = 0;
  bool recheck_held_ = false;
  ByTurn waiting_;
  std::map<LogId, ByTurn> held_;
};

}  // namespace lakestream
