#include "model/visit_schedule.h"

#include <algorithm>
#include <utility>

namespace lakestream::model {

std::vector<std::size_t> VisitSchedule::Choose(std::span<const Candidate> logs, MonotonicTime now) {
  ++pass_;
  std::vector<std::size_t> chosen;
  std::vector<std::pair<std::uint64_t, std::size_t>> others;
  for (std::size_t i = 0; i < logs.size(); ++i) {
    State& state = logs_[logs[i].log];
    // A damaged catalog can list a log twice.
    if (std::exchange(state.listed_in, pass_) == pass_) continue;
    const bool hinted = state.hint != logs[i].hint && now >= state.ignore_hints_until;
    if (hinted || state.due <= now || state.revision != logs[i].revision) {
      chosen.push_back(i);
    } else {
      others.emplace_back(state.chosen_in, i);
    }
  }
  std::erase_if(logs_, [this](const auto& log) { return log.second.listed_in != pass_; });

  const auto rechecked = others.begin() + static_cast<std::ptrdiff_t>(std::min(others.size(), kRechecksPerPass));
  std::nth_element(others.begin(), rechecked, others.end());
  for (auto other = others.begin(); other != rechecked; ++other) chosen.push_back(other->second);
  std::sort(chosen.begin(), chosen.end());

  for (const std::size_t i : chosen) {
    State& state = logs_[logs[i].log];
    state.hinted = state.hint != logs[i].hint;
    state.hint = logs[i].hint;
    state.revision = logs[i].revision;
    state.due = MonotonicTime::min();
    state.chosen_in = pass_;
  }
  return chosen;
}

bool VisitSchedule::Visited(LogId log, std::uint64_t digest, std::optional<MonotonicTime> due, MonotonicTime now) {
  const auto found = logs_.find(log);
  if (found == logs_.end()) return false;
  State& state = found->second;
  const bool changed = std::exchange(state.digest, digest) != digest;
  state.due = due.value_or(MonotonicTime::max());
  state.doublings = changed || !state.hinted ? 0 : std::min(state.doublings + 1, max_doublings_);
  // Half an interval less allows for jitter. The limit prevents overflow.
  const Duration interval = std::min<Duration>(every_, std::chrono::hours(24));
  state.ignore_hints_until = now + interval * (1 << state.doublings) - interval / 2;
  return changed;
}

bool VisitSchedule::IsNew(LogId log) const {
  const auto found = logs_.find(log);
  return found == logs_.end() || !found->second.digest;
}

void VisitSchedule::IgnoreHints(LogId log, MonotonicTime until) {
  const auto found = logs_.find(log);
  if (found != logs_.end()) found->second.ignore_hints_until = until;
}

void VisitSchedule::TrustNextHint(LogId log) { IgnoreHints(log, MonotonicTime::min()); }

void VisitSchedule::MakeDue(LogId log) {
  const auto found = logs_.find(log);
  if (found != logs_.end()) found->second.due = MonotonicTime::min();
}

}  // namespace lakestream::model
