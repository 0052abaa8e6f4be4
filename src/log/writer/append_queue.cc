#include "log/writer/append_queue.h"

#include <algorithm>
#include <limits>

#include "base/invariant.h"
#include "log/writer/staging_budget.h"

namespace lakestream {
namespace {

/// Each log adds an index record to the commit. With this many or fewer, a separate commit would gain little.
constexpr std::int64_t kMaxCatchUpLogsToShare = 32;

}  // namespace

void AppendQueue::Count(OfLog& of_log, std::int64_t entries, std::int64_t bytes) {
  of_log.counts.entries += entries;
  of_log.counts.bytes += bytes;
  Counts& total = of_log.blocked ? blocked_ : of_log.limit ? ready_ : staged_;
  total.entries += entries;
  total.bytes += bytes;
  std::int64_t& cost = of_log.catches_up ? catch_up_cost_ : staged_cost_;
  if (!of_log.limit) cost += bytes + entries * StagingBudget::kEntryBytes;
}

void AppendQueue::Unlist(Logs::iterator of_log) {
  OfLog& state = of_log->second;
  if (state.ready_turn) (state.limit ? ready_logs_ : staged_logs_).erase(std::pair(*state.ready_turn, of_log->first));
  state.ready_turn.reset();
}

void AppendQueue::SetLimit(Logs::iterator of_log, std::optional<StagingLimit> limit, bool catches_up) {
  Unlist(of_log);
  const Counts counts = of_log->second.counts;
  Count(of_log->second, -counts.entries, -counts.bytes);
  of_log->second.limit = limit;
  of_log->second.catches_up = catches_up;
  Count(of_log->second, counts.entries, counts.bytes);
}

void AppendQueue::Settle(Logs::iterator of_log) {
  OfLog& state = of_log->second;
  Unlist(of_log);
  if (state.blocked) return;
  if (state.counts.entries == 0) {
    spare_log_.Erase(logs_, of_log);
    return;
  }
  state.ready_turn = state.FirstTurn();
  (state.limit ? ready_logs_ : staged_logs_).emplace(*state.ready_turn, of_log->first);
}

MonotonicTime AppendQueue::oldest_ready() const {
  if (ready_logs_.empty()) return MonotonicTime();
  const OfLog& of_log = logs_.at(ready_logs_.begin()->second);
  return of_log.section ? of_log.section_queued_at : of_log.appends.front()->queued_at;
}

bool AppendQueue::HasUpTo(LogId log, std::uint64_t turn) const {
  const auto of_log = logs_.find(log);
  return of_log != logs_.end() && of_log->second.counts.entries > 0 && of_log->second.FirstTurn() <= turn;
}

bool AppendQueue::CatchesUp(LogId log) const {
  if (catch_up_cost_ == 0) return false;
  const auto of_log = logs_.find(log);
  return of_log != logs_.end() && of_log->second.catches_up && of_log->second.counts.entries > 0;
}

void AppendQueue::Add(PendingAppendPtr append, std::optional<StagingLimit> limit) {
  const LogId log = append->request.log;
  const auto bytes = static_cast<std::int64_t>(append->request.payload.size());
  const bool catches_up = !limit && append->catches_up;
  const auto of_log = spare_log_.FindOrAdd(logs_, log);
  of_log->second.appends.push_back(std::move(append));
  const bool first = of_log->second.counts.entries == 0;
  const bool moves = first || (!of_log->second.limit && (limit || (catches_up && !of_log->second.catches_up)));
  if (moves) SetLimit(of_log, limit, catches_up);
  Count(of_log->second, 1, bytes);
  if (moves) Settle(of_log);
}

bool AppendQueue::Remove(const PendingAppendPtr& append) {
  const auto of_log = logs_.find(append->request.log);
  if (of_log == logs_.end()) return false;
  std::deque<PendingAppendPtr>& appends = of_log->second.appends;
  const auto found = std::find(appends.begin(), appends.end(), append);
  if (found == appends.end()) return false;
  appends.erase(found);
  Count(of_log->second, -1, -static_cast<std::int64_t>(append->request.payload.size()));
  Settle(of_log);
  return true;
}

void AppendQueue::AddSection(SectionPtr section, MonotonicTime now) {
  const auto of_log = logs_.try_emplace(section->log).first;
  LS_INVARIANT(!of_log->second.section, "one section of a log at a time looks for a new object");
  const auto entries = static_cast<std::int64_t>(section->entries.size());
  const std::int64_t bytes = section->bytes;
  of_log->second.section = std::move(section);
  of_log->second.section_queued_at = now;
  SetLimit(of_log, of_log->second.section->limit.value_or(StagingLimit::kFault));
  Count(of_log->second, entries, bytes);
  Settle(of_log);
}

void AppendQueue::SetBlocked(Logs::iterator of_log, bool blocked) {
  const Counts counts = of_log->second.counts;
  Count(of_log->second, -counts.entries, -counts.bytes);
  of_log->second.blocked = blocked;
  Count(of_log->second, counts.entries, counts.bytes);
  Settle(of_log);
}

void AppendQueue::Block(LogId log) {
  if (blocked_logs_.insert(log).second) SetBlocked(logs_.try_emplace(log).first, true);
}

void AppendQueue::Unblock(LogId log) {
  if (blocked_logs_.erase(log) > 0) SetBlocked(logs_.find(log), false);
}

SectionPtr AppendQueue::TakeSection(OfLog& of_log, LogId log, std::int64_t enough_bytes) {
  if (of_log.section) {
    SectionPtr section = std::move(of_log.section);
    Count(of_log, -static_cast<std::int64_t>(section->entries.size()), -section->bytes);
    return section;
  }
  auto section = std::make_shared<Section>();
  section->log = log;
  section->limit = of_log.limit;
  section->catches_up = of_log.catches_up;
  while (!of_log.appends.empty()) {
    const PendingAppendPtr& next = of_log.appends.front();
    const auto bytes = static_cast<std::int64_t>(next->request.payload.size());
    const bool fits = section->records + next->log_records() < std::numeric_limits<std::int32_t>::max() &&
                      section->log_bytes + next->log_bytes() < std::numeric_limits<std::int32_t>::max() &&
                      section->bytes < enough_bytes;
    if (!section->entries.empty() && !fits) break;
    section->records += next->log_records();
    section->log_bytes += next->log_bytes();
    section->bytes += bytes;
    section->self_contained = section->self_contained && next->request.self_contained;
    const std::shared_ptr<AppendLane>& lane = next->request.lane;
    if (lane != nullptr && lane->owned() && std::ranges::count(section->owned_lanes, lane) == 0) {
      section->owned_lanes.push_back(lane);
    }
    section->entries.push_back(std::move(of_log.appends.front()));
    of_log.appends.pop_front();
    Count(of_log, -1, -bytes);
  }
  return section;
}

// The payload region stays below 2^31 bytes (specification, "WAL objects"): the target is at most 2^29, an entry at
// most 2^30, and a moved section that is larger than that starts an object of its own.
std::vector<SectionPtr> AppendQueue::TakeObject(std::int64_t target_bytes) {
  constexpr std::int64_t kEverything = std::numeric_limits<std::int64_t>::max();
  const std::int64_t max_bytes = target_bytes + target_bytes / 8;
  const bool all_fits = ready_.bytes <= max_bytes;
  std::vector<SectionPtr> sections;
  std::int64_t bytes = 0;
  for (const auto& [turn, log] : ready_logs_) {
    if (bytes >= target_bytes && !all_fits) break;
    OfLog& of_log = logs_.at(log);
    if (of_log.section && bytes > 0 && of_log.section->bytes > std::int64_t{1} << 30) break;
    const bool log_fits = bytes + of_log.counts.bytes <= max_bytes;
    sections.push_back(TakeSection(of_log, log, log_fits ? kEverything : target_bytes - bytes));
    bytes += sections.back()->bytes;
  }
  for (const SectionPtr& section : sections) Settle(logs_.find(section->log));
  std::sort(sections.begin(), sections.end(), [](const SectionPtr& a, const SectionPtr& b) { return a->log < b->log; });
  return sections;
}

std::vector<SectionPtr> AppendQueue::TakeStaged(std::int64_t target_bytes, const std::function<bool(LogId)>& is_free) {
  std::vector<SectionPtr> sections;
  std::int64_t bytes = 0;
  const auto take = [&](bool catching_up) {
    for (const auto& [turn, log] : staged_logs_) {
      if (bytes >= target_bytes) break;
      OfLog& of_log = logs_.at(log);
      if (of_log.catches_up != catching_up || !is_free(log)) continue;
      sections.push_back(TakeSection(of_log, log, target_bytes - bytes));
      bytes += sections.back()->bytes;
    }
  };
  take(false);
  const auto catches_up = [this](const auto& listed) { return logs_.at(listed.second).catches_up; };
  catch_up_passed_over_ = catch_up_cost_ > 0 && !catch_up_passed_over_ && !sections.empty() &&
                          std::ranges::count_if(staged_logs_, catches_up) > kMaxCatchUpLogsToShare;
  if (catch_up_cost_ > 0 && !catch_up_passed_over_) take(true);
  for (const SectionPtr& section : sections) Settle(logs_.find(section->log));
  std::ranges::sort(sections, {}, [](const SectionPtr& section) { return section->log; });
  return sections;
}

std::vector<PendingAppendPtr> AppendQueue::TakeByCaller(LogId log, const std::set<CallerId>& callers,
                                                        std::uint64_t first_turn) {
  std::vector<PendingAppendPtr> taken;
  const auto of_log = logs_.find(log);
  if (of_log == logs_.end()) return taken;
  std::deque<PendingAppendPtr> kept;
  for (PendingAppendPtr& append : of_log->second.appends) {
    if (append->turn >= first_turn && callers.contains(append->request.caller)) {
      Count(of_log->second, -1, -static_cast<std::int64_t>(append->request.payload.size()));
      taken.push_back(std::move(append));
    } else {
      kept.push_back(std::move(append));
    }
  }
  of_log->second.appends.swap(kept);
  Settle(of_log);
  return taken;
}

std::vector<PendingAppendPtr> AppendQueue::TakeAllAppends() {
  std::vector<PendingAppendPtr> taken;
  for (auto of_log = logs_.begin(); of_log != logs_.end();) {
    const auto next = std::next(of_log);
    for (PendingAppendPtr& append : of_log->second.appends) {
      Count(of_log->second, -1, -static_cast<std::int64_t>(append->request.payload.size()));
      taken.push_back(std::move(append));
    }
    of_log->second.appends.clear();
    Settle(of_log);
    of_log = next;
  }
  return taken;
}

}  // namespace lakestream
