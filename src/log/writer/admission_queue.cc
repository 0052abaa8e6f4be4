#include "log/writer/admission_queue.h"

#include <utility>

namespace lakestream {

std::int64_t AdmissionQueue::CostOf(const Section& section) const {
  std::int64_t cost = 0;
  for (const PendingAppendPtr& append : section.entries) cost += CostOf(*append);
  return cost;
}

bool AdmissionQueue::MustHold(const PendingAppend& append) const {
  const LogId log = append.request.log;
  if (held_.contains(log)) return true;
  if (queue_.IsBlocked(log) && queue_.blocked_cost() + CostOf(append) > budget_ / 4) return true;
  // One append always passes: only a success shows that the shard is back.
  return is_suspect_ && rationed_ > 0 && rationed_ + CostOf(append) > budget_ / 4 && is_suspect_(log);
}

void AdmissionQueue::Admit(PendingAppend& append) {
  Charge(CostOf(append));
  append.rationed = is_suspect_ && is_suspect_(append.request.log);
  if (append.rationed) rationed_ += CostOf(append);
}

void AdmissionQueue::SetSuspects(std::function<bool(LogId)> is_suspect) {
  is_suspect_ = std::move(is_suspect);
  recheck_held_ = true;
}

void AdmissionQueue::ReturnRation(const PendingAppend& append) {
  rationed_ -= CostOf(append);
  recheck_held_ = true;
}

bool AdmissionQueue::TryAdmit(PendingAppend& append) {
  if (!waiting_.empty() || CostOf(append) > budget_ - used_ || MustHold(append)) return false;
  Admit(append);
  return true;
}

void AdmissionQueue::Defer(PendingAppendPtr append) {
  append->backlogged = true;
  ++backlog_;
  const std::uint64_t turn = append->turn;
  waiting_.emplace(turn, std::move(append));
}

PendingAppendPtr AdmissionQueue::AdmitNext() {
  if (std::exchange(recheck_held_, false)) {
    while (!held_.empty()) Resume(held_.begin()->first);
  }
  while (!waiting_.empty()) {
    const PendingAppendPtr& first = waiting_.begin()->second;
    if (MustHold(*first)) {
      ByTurn& held = held_[first->request.log];
      held.insert(waiting_.extract(waiting_.begin()));
      continue;
    }
    if (CostOf(*first) > budget_ - used_) break;
    PendingAppendPtr append = first;
    Remove(*append);
    Admit(*append);
    return append;
  }
  return nullptr;
}

void AdmissionQueue::Resume(LogId log) {
  const auto held = held_.find(log);
  if (held == held_.end()) return;
  waiting_.merge(held->second);
  held_.erase(held);
}

void AdmissionQueue::Remove(PendingAppend& append) {
  append.backlogged = false;
  --backlog_;
  if (waiting_.erase(append.turn) > 0) return;
  const auto held = held_.find(append.request.log);
  held->second.erase(append.turn);
  if (held->second.empty()) held_.erase(held);
}

std::vector<PendingAppendPtr> AdmissionQueue::TakeIf(const std::function<bool(const PendingAppend&)>& matches) {
  std::vector<PendingAppendPtr> taken;
  const auto collect = [&](const ByTurn& appends) {
    for (const auto& [turn, append] : appends) {
      if (matches(*append)) taken.push_back(append);
    }
  };
  for (const auto& [log, held] : held_) collect(held);
  collect(waiting_);
  for (const PendingAppendPtr& append : taken) Remove(*append);
  return taken;
}

bool AdmissionQueue::HasUpTo(LogId log, std::uint64_t turn) const {
  const auto held = held_.find(log);
  if (held != held_.end() && held->second.begin()->first <= turn) return true;
  return std::any_of(waiting_.begin(), waiting_.upper_bound(turn),
                     [log](const auto& entry) { return entry.second->request.log == log; });
}

}  // namespace lakestream
