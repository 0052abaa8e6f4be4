#include "log/upkeep/due_logs.h"

#include <algorithm>
#include <initializer_list>
#include <utility>

#include "base/hash64.h"

namespace lakestream {
namespace {

/// Releasing a hold or repairing damage moves no hint of the log, so a log that waits for that is polled.
constexpr int kPassesPerBlockedRetention = 10;
/// The sweeper follows a log that waits for it, so its own visits only notice that it has stopped sharing objects.
constexpr Duration kDeferredVisitPause = std::chrono::minutes(30);
/// Limits the effect of a wall clock that was wrong when a due time was computed.
constexpr std::int64_t kMaxDueInMs = std::int64_t{24} * 3600 * 1000;

std::uint64_t DigestOf(std::initializer_list<std::int64_t> values) {
  Hash64 hash;
  for (const std::int64_t value : values) hash.Add(static_cast<std::uint64_t>(value));
  return hash.End();
}

}  // namespace

DueLogs::Chosen DueLogs::Choose(const std::vector<StreamCache::StreamPtr>& streams, const LogShare& share,
                                const std::set<LogId>& extra) {
  Chosen chosen;
  std::vector<model::VisitSchedule::Candidate> candidates;
  std::vector<std::pair<const StreamCache::StreamPtr*, int>> places;
  for (const StreamCache::StreamPtr& stream : streams) {
    for (std::size_t i = 0; i < stream->logs.size(); ++i) {
      const LogId log = stream->logs[i];
      const bool owned = share.Contains(log);
      if (!owned && !extra.contains(log)) continue;
      chosen.owned += owned ? 1 : 0;
      candidates.push_back({log, meta_.ChangeHint(Partition::OfLog(log)), stream->revision.value_or(0)});
      places.emplace_back(&stream, static_cast<int>(i));
    }
  }
  const MutexLock lock(mutex_);
  for (const std::size_t i : schedule_.Choose(candidates, runtime_.Now())) {
    chosen.logs.push_back(NamedLog{*places[i].first, places[i].second});
  }
  return chosen;
}

std::optional<MonotonicTime> DueLogs::FromWallClock(std::optional<std::int64_t> ms) const {
  if (!ms) return std::nullopt;
  const std::int64_t now_ms = ToMillis(runtime_.clock.Wall());
  return runtime_.Now() + std::chrono::milliseconds(std::clamp(*ms, now_ms, now_ms + kMaxDueInMs) - now_ms);
}

bool DueLogs::Note(const CompactionOutcome& outcome) {
  using Kind = CompactionOutcome::Kind;
  const model::CompactionDecision& decision = outcome.decision;
  const MonotonicTime now = runtime_.Now();
  std::optional<MonotonicTime> due = now;
  if (outcome.kind == Kind::kNothing) due = FromWallClock(decision.look_again_ms);
  if (outcome.kind == Kind::kStuck) due = outcome.retry_at;
  const std::uint64_t digest =
      DigestOf({static_cast<std::int64_t>(outcome.kind), static_cast<std::int64_t>(decision.reason),
                decision.range.start.value(), decision.range.end.value()});
  const MutexLock lock(mutex_);
  const bool changed = schedule_.Visited(outcome.log, digest, due, now);
  if (outcome.deferred()) schedule_.IgnoreHints(outcome.log, now + kDeferredVisitPause);
  return changed;
}

void DueLogs::Note(const RetentionOutcome& outcome) {
  const MonotonicTime now = runtime_.Now();
  std::optional<MonotonicTime> due = FromWallClock(outcome.expires_ms);
  if (outcome.held || outcome.obstacle == RetentionObstacle::kDamage) {
    const Duration interval = std::min<Duration>(every_, std::chrono::hours(1));
    due = std::min(due.value_or(MonotonicTime::max()), now + interval * kPassesPerBlockedRetention);
  } else if (outcome.kind == RetentionOutcome::Kind::kFailed || outcome.obstacle == RetentionObstacle::kSettleTime ||
             outcome.obstacle == RetentionObstacle::kTable) {
    due = now;
  }
  const std::uint64_t digest = DigestOf({outcome.after.value(), outcome.kept_records});
  const MutexLock lock(mutex_);
  schedule_.Visited(outcome.log, digest, due, now);
}

void DueLogs::Note(LogId log, std::uint64_t digest, std::optional<std::int64_t> due_ms) {
  const std::optional<MonotonicTime> due = FromWallClock(due_ms);
  const MutexLock lock(mutex_);
  schedule_.Visited(log, digest, due, runtime_.Now());
}

bool DueLogs::IsNew(LogId log) {
  const MutexLock lock(mutex_);
  return schedule_.IsNew(log);
}

void DueLogs::TrustNextHint(LogId log) {
  const MutexLock lock(mutex_);
  schedule_.TrustNextHint(log);
}

void DueLogs::MakeDue(LogId log) {
  const MutexLock lock(mutex_);
  schedule_.MakeDue(log);
}

}  // namespace lakestream
