#include "server/tables/table_schedule.h"

#include <algorithm>
#include <utility>

#include "base/invariant.h"
#include "runtime/backoff.h"

namespace lakestream::server {
namespace {

constexpr Backoff kTableRetryBackoff = {std::chrono::milliseconds(500), std::chrono::minutes(1)};

}  // namespace

TableSchedule::Entry& TableSchedule::Add(MonotonicTime now, const std::string& id, const std::string& name) {
  const auto [found, added] = entries_.try_emplace(id);
  Entry& entry = found->second;
  if (added) {
    entry.table.id = id;
    entry.table.name = name;
    entry.due = entry.caught_up = now;
  }
  return entry;
}

void TableSchedule::Assign(MonotonicTime now, std::vector<Table> tables) {
  for (auto& [id, entry] : entries_) entry.withdrawn = entry.table.topic != nullptr;
  for (Table& table : tables) {
    LS_INVARIANT(table.topic != nullptr, "an assigned table has a topic");
    Entry& entry = Add(now, table.id, table.name);
    if (entry.table.topic != table.topic) {
      entry.changed = true;
      entry.due = std::min(entry.due, now);
    }
    entry.table = std::move(table);
    entry.withdrawn = false;
  }
  std::erase_if(entries_, [](const auto& each) { return each.second.withdrawn && !each.second.started; });
}

void TableSchedule::AssignRetired(MonotonicTime now, const std::string& id, const std::string& name) {
  Add(now, id, name);
}

bool TableSchedule::Hurry(const std::string& id, MonotonicTime since) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return true;
  if (found->second.concluded >= since) return false;
  found->second.due = MonotonicTime::min();
  return true;
}

const TableSchedule::Entry* TableSchedule::FirstInLine() const {
  if (rounds_ == max_rounds_) return nullptr;
  const Entry* first = nullptr;
  for (const auto& [id, entry] : entries_) {
    if (!entry.started && (first == nullptr || entry.due < first->due)) first = &entry;
  }
  return first;
}

MonotonicTime TableSchedule::NextStart() const {
  const Entry* const first = FirstInLine();
  return first == nullptr ? MonotonicTime::max() : first->due;
}

std::optional<TableSchedule::Table> TableSchedule::Start(MonotonicTime now) {
  const Entry* const first = FirstInLine();
  if (first == nullptr || first->due > now) return std::nullopt;
  Entry& entry = entries_.at(first->table.id);
  LS_INVARIANT(!entry.withdrawn && rounds_ < max_rounds_, "only an assigned table starts, and only within the limit");
  ++rounds_;
  entry.started = now;
  entry.changed = false;
  return entry.table;
}

bool TableSchedule::Finish(MonotonicTime now, const std::string& id, bool ok, RoundOutcome outcome, Random& jitter) {
  const auto found = entries_.find(id);
  const std::optional<MonotonicTime> started =
      found == entries_.end() ? std::nullopt : std::exchange(found->second.started, std::nullopt);
  LS_INVARIANT(started.has_value(), "only a round that has begun ends");
  --rounds_;
  Entry& entry = found->second;
  const bool failed = !ok && !entry.withdrawn;
  if (outcome.caught_up) entry.caught_up = *started;
  if (outcome.caught_up || !ok) entry.concluded = *started;
  entry.failures = failed ? entry.failures + 1 : 0;
  if (outcome.more || entry.changed) {
    entry.due = now;
  } else if (failed && !outcome.caught_up) {  // a failure of maintenance does not hold back new rows
    entry.due = now + kTableRetryBackoff.Delay(jitter, entry.failures - 1);
  } else {
    entry.due = std::max(now, *started + entry.table.interval);
  }
  if (entry.withdrawn || (entry.table.topic == nullptr && !outcome.more)) entries_.erase(found);
  return failed;
}

TableSchedule::Health TableSchedule::HealthAt(MonotonicTime now) const {
  Health health;
  for (const auto& [id, entry] : entries_) {
    if (entry.table.topic == nullptr || entry.withdrawn) continue;
    health.tables += 1;
    health.failing += entry.failures > 0 ? 1 : 0;
    health.lag = std::max(health.lag, now - entry.caught_up);
  }
  return health;
}

}  // namespace lakestream::server
