#include "log/reader/log_watch.h"

#include <algorithm>
#include <numeric>
#include <stop_token>
#include <utility>

#include "base/try.h"
#include "log/reader/silent_shard.h"
#include "runtime/when_all.h"

namespace lakestream {
namespace {

/// Beyond the interval at which a waiting tail looks up its log.
constexpr Duration kInterestTime = std::chrono::seconds(60);
/// How long a silent shard is waited for if the caller can go on without it, and if it cannot.
constexpr Duration kShortPatience = std::chrono::milliseconds(500);
constexpr Duration kLongPatience = std::chrono::seconds(5);
/// A shard whose lookup failed recently gets only this long to show that it is back. Otherwise every call would wait
/// for the store's retries.
constexpr Duration kProbePatience = std::chrono::milliseconds(50);
constexpr Duration kFailureMemory = std::chrono::seconds(60);

Task<Status> AwaitThenStopOthers(MetadataStore& meta, OpContext context, LogId log, std::uint64_t hint,
                                 std::stop_source others) {
  const Status status = co_await meta.AwaitChange(std::move(context), Partition::OfLog(log), hint);
  others.request_stop();
  co_return status;
}

}  // namespace

bool LogWatch::Ready(const ReadTarget& target, const Result<LogExtent>& extent) {
  if (!extent.ok()) return true;
  const Offset from = target.bounds.include_trimmed ? target.from : std::max(target.from, extent->trim_marker);
  return from < std::min(extent->end, target.bounds.until);
}

void LogWatch::ExpireLocked(MonotonicTime now) { logs_.Expire(now, max_age_ + kInterestTime); }

void LogWatch::NoteInterest(LogId log) {
  const MonotonicTime now = runtime_.Now();
  const std::lock_guard lock(mutex_);
  ExpireLocked(now);
  logs_.Touch(log, now);
}

bool LogWatch::HasInterest(LogId log) {
  const std::lock_guard lock(mutex_);
  return logs_.Find(log) != nullptr;
}

bool LogWatch::HasAnyInterest() {
  const MonotonicTime now = runtime_.Now();
  const std::lock_guard lock(mutex_);
  ExpireLocked(now);
  return !logs_.empty();
}

bool LogWatch::SpansShards(const std::vector<ReadTarget>& targets) const {
  const auto shard_of = [this](const ReadTarget& target) { return meta_.ShardIdOf(Partition::OfLog(target.log)); };
  return std::ranges::adjacent_find(targets, std::not_equal_to<>(), shard_of) != targets.end();
}

Result<LogExtent> LogWatch::LastKnown(LogId log) {
  const std::lock_guard lock(mutex_);
  const Known* const known = logs_.Find(log);
  if (known == nullptr || known->at == MonotonicTime::min()) return SilentShard(log);
  return known->extent;
}

Task<Status> LogWatch::RunLookup(OpContext context, std::vector<LogId> logs, Future<Looked> result,
                                 std::optional<std::pair<ShardId, MonotonicTime>> shard) {
  const MonotonicTime now = runtime_.Now();
  Looked looked;
  looked.known.resize(logs.size());
  looked.last.resize(logs.size());
  for (std::size_t i = 0; i < logs.size(); ++i) looked.known[i].hint = meta_.ChangeHint(Partition::OfLog(logs[i]));
  const Result<std::vector<Result<LogEnds>>> ends = co_await index_.Ends(std::move(context), logs, true);
  looked.status = ends.status();
  const StatusCode code = looked.status.code();
  const bool shard_failed = shard && (code == StatusCode::kUnavailable || code == StatusCode::kDeadlineExceeded);
  {
    const std::lock_guard lock(mutex_);
    ExpireLocked(now);
    for (std::size_t i = 0; i < logs.size(); ++i) {
      Known& one = looked.known[i];
      one.at = now;
      if (const Status status = ends.ok() ? (*ends)[i].status() : ends.status(); !status.ok()) {
        one.extent = shard_failed ? SilentShard(logs[i]).With("cause", status.message()) : status;
      } else {
        one.extent = (*ends)[i]->extent;
        looked.last[i] = (*ends)[i]->last;
      }
      if (ends.ok()) logs_.Touch(logs[i], now) = one;
    }
    if (shard) {
      std::multiset<MonotonicTime>& running = in_flight_[shard->first];
      running.erase(running.find(shard->second));
      if (ends.ok()) failed_at_.erase(shard->first);
      if (shard_failed) failed_at_[shard->first] = runtime_.Now();
    }
  }
  result.Set(std::move(looked));
  co_return OkStatus();
}

Task<std::vector<LogWatch::ShardLookup>> LogWatch::StartLookups(OpContext context,
                                                                const std::vector<ReadTarget>* targets,
                                                                std::vector<std::size_t> positions, bool split) {
  std::map<ShardId, std::vector<std::size_t>> by_shard;
  for (const std::size_t i : positions) {
    by_shard[split ? meta_.ShardIdOf(Partition::OfLog((*targets)[i].log)) : 0].push_back(i);
  }
  const MonotonicTime now = runtime_.Now();
  FetchLauncher launcher(runtime_, split ? &background_ : nullptr, context);
  std::vector<ShardLookup> lookups;
  for (auto& [shard, own] : by_shard) {
    std::vector<LogId> logs;
    for (const std::size_t i : own) logs.push_back((*targets)[i].log);
    ShardLookup& lookup = lookups.emplace_back(ShardLookup{std::move(own), Future<Looked>(runtime_.executor), now});
    if (!split) {
      (void)co_await RunLookup(context, std::move(logs), lookup.result, std::nullopt);
      break;
    }
    {
      const std::lock_guard lock(mutex_);
      std::multiset<MonotonicTime>& running = in_flight_[shard];
      if (!running.empty()) lookup.silent_since = *running.begin();
      const auto failed = failed_at_.find(shard);
      if (failed != failed_at_.end() && now - failed->second < kFailureMemory) {
        lookup.give_up = running.empty() ? now + kProbePatience : now;
      }
      // Nobody would wait for this lookup. Those in flight show when the shard is back.
      if (std::min(lookup.give_up, lookup.silent_since + kLongPatience) <= now) continue;
      running.insert(now);
    }
    OpContext own_context = launcher.context();
    // A lookup that was lost must not keep a recovered shard silent for long.
    if (background_.running()) own_context = own_context.WithDeadline(now + 2 * kLongPatience);
    launcher.Add(RunLookup(std::move(own_context), std::move(logs), lookup.result, std::pair(shard, now)));
  }
  co_await launcher.Run();
  co_return lookups;
}

Task<Status> LogWatch::AwaitLookups(OpContext context, const std::vector<ShardLookup>* lookups, Duration patience,
                                    bool whole) {
  bool all_failed = whole;
  for (const ShardLookup& lookup : *lookups) {
    const MonotonicTime until = std::min(lookup.give_up, lookup.silent_since + patience);
    const Status ready = co_await lookup.result.Ready(context.WithDeadline(until));
    const bool failed = ready.ok() && !lookup.result.value().status.ok();
    if (!ready.ok() || failed) LS_CO_TRY(context.Check(runtime_.Now()));
    all_failed = all_failed && failed;
  }
  co_return all_failed ? lookups->front().result.value().status : OkStatus();
}

Task<Result<std::vector<Result<LogEnds>>>> LogWatch::LookUp(OpContext context, const std::vector<ReadTarget>* targets,
                                                            bool among_others) {
  std::vector<std::size_t> positions(targets->size());
  std::iota(positions.begin(), positions.end(), 0);
  const std::vector<ShardLookup> lookups =
      co_await StartLookups(context, targets, std::move(positions), among_others || SpansShards(*targets));
  std::vector<Result<LogEnds>> ends(targets->size(), LogEnds());
  for (const Duration patience : {kShortPatience, kLongPatience}) {
    LS_CO_TRY(co_await AwaitLookups(context, &lookups, patience, !among_others));
    bool readable = false;
    bool unknown = false;
    std::vector<std::size_t> silent;
    for (const ShardLookup& lookup : lookups) {
      if (!lookup.result.IsSet()) {
        silent.insert(silent.end(), lookup.positions.begin(), lookup.positions.end());
        continue;
      }
      const Looked& looked = lookup.result.value();
      for (std::size_t k = 0; k < lookup.positions.size(); ++k) {
        const std::size_t i = lookup.positions[k];
        const Result<LogExtent>& extent = looked.known[k].extent;
        ends[i] = extent.ok() ? Result<LogEnds>(LogEnds{*extent, looked.last[k]}) : Result<LogEnds>(extent.status());
        readable = readable || (extent.ok() && Ready((*targets)[i], extent));
      }
    }
    for (const std::size_t i : silent) {
      const Result<LogExtent> extent = LastKnown((*targets)[i].log);
      const bool deferred = readable && extent.ok() && Ready((*targets)[i], extent);
      ends[i] = SilentShard((*targets)[i].log);
      unknown = unknown || !deferred;
    }
    if (!unknown) break;
  }
  co_return ends;
}

Task<Status> LogWatch::Refresh(OpContext context, const std::vector<ReadTarget>* targets, std::vector<Known>* known,
                               bool first) {
  const std::size_t count = targets->size();
  {
    // Another call may have looked a log up in the meantime.
    const std::lock_guard lock(mutex_);
    for (std::size_t i = 0; i < count; ++i) {
      const Known* const shared = logs_.Find((*targets)[i].log);
      if (shared != nullptr && shared->at > (*known)[i].at) (*known)[i] = *shared;
    }
  }
  const MonotonicTime now = runtime_.Now();
  const bool poll = std::ranges::any_of(*known, [&](const Known& one) { return one.at <= now - max_age_; });
  // Logs that are due soon join the poll, so that all are polled in one or two batches per interval.
  const MonotonicTime due = now - (poll ? max_age_ / 2 : max_age_);
  std::vector<std::size_t> stale;
  bool unknown = false;
  for (std::size_t i = 0; i < count; ++i) {
    const ReadTarget& target = (*targets)[i];
    const Known& one = (*known)[i];
    // A caller that is past the known end has learned of entries whose hint has not arrived.
    const bool doubtful = first && (!one.extent.ok() || target.from > one.extent->end);
    if (!doubtful && one.at > due && one.hint == meta_.ChangeHint(Partition::OfLog(target.log))) continue;
    stale.push_back(i);
    unknown = unknown || doubtful || one.at == MonotonicTime::min();
  }
  if (stale.empty()) co_return OkStatus();
  const bool split = SpansShards(*targets);
  const bool whole = !split || stale.size() == count;
  const std::vector<ShardLookup> lookups = co_await StartLookups(context, targets, std::move(stale), split);
  LS_CO_TRY(co_await AwaitLookups(context, &lookups, unknown ? kLongPatience : kShortPatience, whole));
  for (const ShardLookup& lookup : lookups) {
    const bool answered = lookup.result.IsSet();
    const bool down = lookup.give_up != MonotonicTime::max() || lookup.silent_since + kLongPatience <= runtime_.Now();
    for (std::size_t k = 0; k < lookup.positions.size(); ++k) {
      const ReadTarget& target = (*targets)[lookup.positions[k]];
      Known& one = (*known)[lookup.positions[k]];
      if (answered) {
        one = lookup.result.value().known[k];
        continue;
      }
      // During an election, the last known extent is kept until the next poll.
      if (down || one.at == MonotonicTime::min()) one.extent = SilentShard(target.log);
      one.at = runtime_.Now();
      one.hint = meta_.ChangeHint(Partition::OfLog(target.log));
    }
  }
  co_return OkStatus();
}

Task<Status> LogWatch::AwaitHints(OpContext context, const std::vector<ReadTarget>* targets,
                                  const std::vector<Known>* known) {
  std::stop_source stop;
  const std::stop_callback follow_caller(context.cancel, [stop]() mutable { stop.request_stop(); });
  const OpContext each = context.WithCancel(stop.get_token());
  std::vector<Task<Status>> waits;
  for (std::size_t i = 0; i < targets->size(); ++i) {
    waits.push_back(AwaitThenStopOthers(meta_, each, (*targets)[i].log, (*known)[i].hint, stop));
  }
  const std::vector<Status> ended = co_await WhenAll(runtime_, std::move(waits));
  if (context.cancel.stop_requested()) co_return context.Check(runtime_.Now());
  for (const Status& status : ended) {
    if (status.code() != StatusCode::kCancelled) LS_CO_TRY(status);
  }
  co_return OkStatus();
}

Task<Result<std::vector<Result<LogExtent>>>> LogWatch::Await(OpContext context, const std::vector<ReadTarget>* targets,
                                                             MonotonicTime wait_until) {
  wait_until = std::min(wait_until, context.deadline);
  std::vector<Known> known(targets->size());
  for (bool first = true;; first = false) {
    const Status refreshed = co_await Refresh(context, targets, &known, first);
    if (!first && refreshed.code() == StatusCode::kDeadlineExceeded) break;
    LS_CO_TRY(refreshed);
    bool ready = false;
    MonotonicTime wake = wait_until;
    for (std::size_t i = 0; i < known.size(); ++i) {
      ready = ready || Ready((*targets)[i], known[i].extent);
      wake = std::min(wake, known[i].at + max_age_);
    }
    if (ready || runtime_.Now() >= wait_until) break;
    LS_CO_TRY(co_await AwaitHints(context.WithDeadline(wake), targets, &known));
  }
  std::vector<Result<LogExtent>> extents;
  extents.reserve(known.size());
  for (Known& one : known) extents.push_back(std::move(one.extent));
  co_return extents;
}

}  // namespace lakestream
