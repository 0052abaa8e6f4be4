#include "log/reader/log_watch.h"

#include <algorithm>
#include <functional>
#include <set>
#include <utility>

#include "base/try.h"
#include "log/reader/log_index.h"
#include "log/reader/silent_shard.h"

namespace lakestream {
namespace {

/// How long a log is remembered, and counts as being read, after its last use.
constexpr Duration kUnusedAge = std::chrono::seconds(60);
constexpr Duration kWatchTime = std::chrono::seconds(60);
/// A lookup that was lost must not keep a recovered shard silent for long.
constexpr Duration kSharedLookupTimeout = std::chrono::seconds(10);
constexpr std::size_t kLogsPerLookup = 1000;
/// How long a silent shard is waited for if the caller can go on without it, and if it cannot.
constexpr Duration kShortPatience = std::chrono::milliseconds(500);
constexpr Duration kLongPatience = std::chrono::seconds(5);
/// A shard whose lookup failed recently gets only this long to show that it is back. Otherwise every call would wait
/// for the store's retries.
constexpr Duration kProbePatience = std::chrono::milliseconds(50);
constexpr Duration kFailureMemory = std::chrono::seconds(60);

/// At most `age` after the lookup. Rounded down, so that the polls of many logs and calls fall into few batches.
MonotonicTime PollTime(MonotonicTime checked_at, Duration age) {
  const Duration step = std::max(age / 2, Duration(1));
  return checked_at - checked_at.time_since_epoch() % step + age;
}

/// Even with complete hints an idle log is looked up this often, at one of so many moments.
constexpr Duration kTrustedIdleAge = std::chrono::hours(2);
constexpr std::int64_t kTrustedPollPhases = 720;

bool SameEnds(const LogEnds& a, const LogEnds& b) {
  const auto start = [](const LogEnds& ends) {
    return ends.log_start->ok() ? **ends.log_start : LogStart{.start = Offset(-1)};
  };
  return a.extent.first == b.extent.first && a.extent.end == b.extent.end &&
         (!a.log_start || !b.log_start || (start(a) == start(b) && a.Stable() == b.Stable()));
}

}  // namespace

Task<void> LogWatch::Stop() {
  stop_.request_stop();
  return gate_.Close();
}

bool LogWatch::SpansShards(TrackedLogs logs) const {
  if (logs.size() < 2) return false;
  const auto shard_of = [this](const TrackedLog* log) { return meta_.ShardIdOf(Partition::OfLog(log->target.log)); };
  const ShardId first = shard_of(logs.front());
  return std::ranges::any_of(logs, [&](const TrackedLog* log) { return shard_of(log) != first; });
}

LogWatch::Entry& LogWatch::UseLocked(LogId log, MonotonicTime now) {
  Entry& entry = entries_.try_emplace(log, log).first->second;
  entry.used_at = now;
  return entry;
}

LogWatch::Entry& LogWatch::UseLocked(const TrackedLog& log, const LookupPolicy& policy, MonotonicTime now) {
  Entry& entry = UseLocked(log.target.log, now);
  entry.log_start = entry.log_start || policy.log_start;
  if (!log.target.bounds.headers_only) {
    entry.read_until = std::max(entry.read_until, now + policy.idle_age + kUnusedAge);
    read_until_ = std::max(read_until_, entry.read_until);
  }
  return entry;
}

void LogWatch::ExpireLocked(MonotonicTime now) {
  if (now < next_expiry_) return;
  next_expiry_ = now + kUnusedAge / 2;
  std::erase_if(entries_, [now](const auto& item) {
    const Entry& entry = item.second;
    const bool busy = !entry.waiters.empty() || entry.watched || entry.lookup_since;
    return !busy && entry.used_at + kUnusedAge < now && entry.read_until < now;
  });
}

bool LogWatch::HasReaders(LogId log) {
  const MonotonicTime now = runtime_.Now();
  const MutexLock lock(mutex_);
  const auto found = entries_.find(log);
  return found != entries_.end() && now < found->second.read_until;
}

bool LogWatch::HasAnyReaders() {
  const MonotonicTime now = runtime_.Now();
  const MutexLock lock(mutex_);
  ExpireLocked(now);
  return now < read_until_;
}

void LogWatch::Invalidate(LogId log) {
  const MutexLock lock(mutex_);
  if (const auto found = entries_.find(log); found != entries_.end()) found->second.valid_after = last_ticket_;
}

void LogWatch::QueueLookupLocked(Entry& entry, MonotonicTime now) {
  // The task starts by way of the executor, so whatever is queued until then joins the batch.
  if (entry.lookup_since || (queued_.empty() && !gate_.Spawn(RunQueuedLookups()))) return;
  entry.lookup_since = now;
  entry.shard = meta_.ShardIdOf(entry.partition);
  Shard& shard = shards_[entry.shard];
  if (shard.logs++ == 0) shard.silent_since = now;
  queued_[entry.shard].push_back(entry.log);
}

void LogWatch::RemoveWaiter(TrackedLogs logs, const WaiterPtr& waiter) {
  const MonotonicTime now = runtime_.Now();
  const MutexLock lock(mutex_);
  for (const TrackedLog* log : logs) std::erase(UseLocked(log->target.log, now).waiters, waiter);
}

MonotonicTime LogWatch::IdlePollTime(const Entry& entry, const LookupPolicy& policy) const {
  if (!policy.trusts_hints || !complete_hints_) return PollTime(entry.checked_at, policy.idle_age);
  const Duration phase = kTrustedIdleAge / 2 / kTrustedPollPhases * (entry.log.value() % kTrustedPollPhases);
  return PollTime(entry.checked_at + phase, kTrustedIdleAge) - phase;
}

bool LogWatch::Accepts(const Call& call, const TrackedLog& log, const Entry& entry, MonotonicTime now) const {
  const LookupPolicy& policy = call.policy;
  if (entry.ticket == 0) return false;
  if (!entry.status.ok()) return entry.ticket > policy.since;
  const LogEnds& ends = *entry.ends;
  if (policy.log_start && !ends.log_start) return false;
  if (entry.ticket > policy.since) return true;
  // A caller that is past the known end has learned of entries whose hint has not arrived.
  if (entry.ticket <= entry.valid_after || log.target.from > ends.extent.end) return false;
  const bool ready = log.HasEntries(ends.extent);
  if (now >= (ready ? entry.checked_at + policy.ready_age : IdlePollTime(entry, policy))) return false;
  if (entry.hint != meta_.ChangeHint(entry.partition)) return false;
  // A read that needs index records from a silent shard would hold up the other shards. A lookup finds out sooner.
  return !ready || !call.spans_shards || index_.Holds(log.target, ends.last->span.start);
}

bool LogWatch::ResolveLocked(Call& call, bool retry_failed, MonotonicTime now) {
  bool remaining = false;
  for (TrackedLog* log : call.logs) {
    if (!log->pending) continue;
    const Entry& entry = UseLocked(*log, call.policy, now);
    log->pending = !Accepts(call, *log, entry, now) || (retry_failed && !entry.batch_status.ok());
    remaining = remaining || log->pending;
    if (log->pending) continue;
    log->ends = entry.status.ok() ? Result<LogEnds>(*entry.ends) : Result<LogEnds>(entry.status);
    if (entry.batch_status.ok()) continue;
    ++call.failed;
    call.failure = entry.batch_status;
  }
  return remaining;
}

MonotonicTime LogWatch::GiveUpTimeLocked(const Call& call) {
  if (!call.spans_shards) return MonotonicTime::max();
  std::set<ShardId> slow;
  for (const TrackedLog* log : call.logs) {
    if (log->pending) slow.insert(entries_.at(log->target.log).shard);
  }
  bool answered = false;
  bool readable = false;
  for (const TrackedLog* log : call.logs) {
    if (log->pending) continue;
    answered = answered || !slow.contains(meta_.ShardIdOf(Partition::OfLog(log->target.log)));
    readable = readable || (log->ends.ok() && log->ready());
  }
  MonotonicTime latest = MonotonicTime::min();
  for (const TrackedLog* log : call.logs) {
    if (!log->pending) continue;
    const Entry& entry = entries_.at(log->target.log);
    const Shard& shard = shards_[entry.shard];
    // A caller comes back for a log that is known to have entries, and a long poll for one that is idle.
    const bool deferrable = entry.ends && entry.status.ok() &&
                            (log->HasEntries(entry.ends->extent) ? readable : call.policy.idle_age > Duration::zero());
    const MonotonicTime since = std::min(shard.silent_since, entry.lookup_since.value_or(shard.silent_since));
    Duration patience = answered && (deferrable || !call.policy.patient) ? kShortPatience : kLongPatience;
    if (since < shard.failing_until) patience = kProbePatience;
    latest = std::max(latest, since + patience);
  }
  return latest;
}

void LogWatch::GiveUp(const Call& call) {
  const MonotonicTime now = runtime_.Now();
  const MutexLock lock(mutex_);
  for (TrackedLog* log : call.logs) {
    if (!std::exchange(log->pending, false)) continue;
    const Entry& entry = UseLocked(log->target.log, now);
    const bool idle = call.policy.idle_age > Duration::zero() && entry.ends && entry.status.ok() &&
                      log->target.from == entry.ends->extent.end && (entry.ends->log_start || !call.policy.log_start);
    log->ends = idle ? Result<LogEnds>(*entry.ends) : Result<LogEnds>(SilentShard(entry.log));
  }
}

Task<Status> LogWatch::LookUp(OpContext context, TrackedLogs logs, LookupPolicy policy) {
  Call call{.logs = logs, .policy = policy, .spans_shards = SpansShards(logs)};
  for (TrackedLog* log : logs) log->pending = true;
  for (bool first = true, waiting = true;; first = false) {
    // A shared lookup has a timeout of its own.
    const bool alone = (policy.patient && !call.spans_shards) || stop_.stop_requested();
    std::vector<LogId> own;
    WaiterPtr waiter;
    MonotonicTime give_up;
    {
      const MonotonicTime now = runtime_.Now();
      const MutexLock lock(mutex_);
      ExpireLocked(now);
      if (!ResolveLocked(call, alone && first, now) || !waiting) break;
      if (!alone) waiter = std::make_shared<Waiter>(runtime_.executor, true);
      for (const TrackedLog* log : logs) {
        if (log->pending && alone) own.push_back(log->target.log);
        if (!log->pending || alone) continue;
        Entry& entry = entries_.at(log->target.log);
        QueueLookupLocked(entry, now);
        // A request may name a log many times.
        if (entry.waiters.empty() || entry.waiters.back() != waiter) entry.waiters.push_back(waiter);
      }
      if (!alone) give_up = GiveUpTimeLocked(call);
    }
    if (alone) {
      LS_CO_TRY(co_await RunLookup(context, std::move(own), false));
      continue;
    }
    const Status woken = co_await waiter->event.WaitFor(context.WithDeadline(give_up));
    RemoveWaiter(logs, waiter);
    waiting = woken.ok();
    if (!waiting) LS_CO_TRY(context.Check(runtime_.Now()));
  }
  if (std::ranges::any_of(logs, &TrackedLog::pending)) GiveUp(call);
  co_return call.failed == logs.size() ? call.failure : OkStatus();
}

std::optional<MonotonicTime> LogWatch::Poll(TrackedLogs logs, const LookupPolicy& policy, const WaiterPtr& waiter) {
  const MonotonicTime now = runtime_.Now();
  MonotonicTime next = PollTime(now, policy.idle_age);
  const MutexLock lock(mutex_);
  for (const TrackedLog* log : logs) {
    if (!log->ends.ok()) continue;
    Entry& entry = UseLocked(*log, policy, now);
    if (!entry.ends || !entry.status.ok() || !SameEnds(*entry.ends, *log->ends)) return std::nullopt;
    if (waiter != nullptr && (entry.waiters.empty() || entry.waiters.back() != waiter)) entry.waiters.push_back(waiter);
    const std::uint64_t hint = meta_.ChangeHint(entry.partition);
    const MonotonicTime due = IdlePollTime(entry, policy);
    if (hint != entry.hint || due <= now) QueueLookupLocked(entry, now);
    if (due > now) next = std::min(next, due);
    if (!entry.watched) entry.watched = gate_.Spawn(Watch(entry.log, hint));
  }
  return next;
}

Task<Status> LogWatch::AwaitChange(OpContext context, TrackedLogs logs, LookupPolicy policy,
                                   std::stop_token interrupt) {
  const auto waiter = std::make_shared<Waiter>(runtime_.executor, false);
  const auto wake = [&waiter] { waiter->event.Set(); };
  const std::stop_callback on_interrupt(std::move(interrupt), wake);
  Status status;
  for (std::optional<MonotonicTime> next = Poll(logs, policy, waiter); next; next = Poll(logs, policy, nullptr)) {
    const Status woken = co_await waiter->event.WaitFor(context.WithDeadline(*next));
    if (woken.ok()) break;
    status = context.Check(runtime_.Now());
    if (!status.ok()) break;
  }
  RemoveWaiter(logs, waiter);
  co_return status;
}

Task<void> LogWatch::RunQueuedLookups() {
  std::map<ShardId, std::vector<LogId>> queued;
  {
    const MutexLock lock(mutex_);
    queued.swap(queued_);
  }
  std::vector<LogId> own;
  for (auto& [shard, logs] : queued) {
    while (!logs.empty()) {
      if (!own.empty()) gate_.Spawn(RunSharedLookup(std::move(own)));
      const std::size_t rest = logs.size() - std::min(logs.size(), kLogsPerLookup);
      own = std::vector<LogId>(logs.begin() + static_cast<std::ptrdiff_t>(rest), logs.end());
      logs.resize(rest);
    }
  }
  co_await RunSharedLookup(std::move(own));
}

Task<void> LogWatch::RunSharedLookup(std::vector<LogId> logs) {
  const OpContext context = OpContext().WithCancel(stop_.get_token());
  (void)co_await RunLookup(context.WithDeadline(runtime_.Now() + kSharedLookupTimeout), std::move(logs), true);
}

Task<Status> LogWatch::RunLookup(OpContext context, std::vector<LogId> logs, bool shared) {
  const MonotonicTime began = runtime_.Now();
  LookupTicket ticket = 0;
  std::vector<std::uint64_t> hints;
  hints.reserve(logs.size());
  bool log_start = false;
  {
    const MutexLock lock(mutex_);
    ticket = ++last_ticket_;
    for (const LogId log : logs) {
      const Entry& entry = UseLocked(log, began);
      hints.push_back(meta_.ChangeHint(entry.partition));
      log_start = log_start || entry.log_start;
    }
  }
  if (log_start) topic_lookups_ += std::ssize(logs);
  const EndsQuery query{.fences = true, .log_start = log_start};
  const Result<std::vector<Result<LogEnds>>> found = co_await index_.Ends(std::move(context), logs, query);
  // The failure may be due to the caller's context.
  if (!found.ok() && !shared) co_return found.status();
  const Status status = found.status();
  const bool silent = status.code() == StatusCode::kUnavailable || status.code() == StatusCode::kDeadlineExceeded;

  const MonotonicTime now = runtime_.Now();
  const MutexLock lock(mutex_);
  for (std::size_t i = 0; i < logs.size(); ++i) {
    Entry& entry = UseLocked(logs[i], now);
    if (shared) {
      entry.lookup_since.reset();
      Shard& shard = shards_[entry.shard];
      --shard.logs;
      if (found.ok()) shard.silent_since = now;
      shard.failing_until = silent ? now + kFailureMemory : MonotonicTime::min();
    }
    bool changed = false;
    if (ticket > entry.ticket) {
      entry.batch_status = status;
      entry.status = found.ok() ? (*found)[i].status() : status;
      if (silent) entry.status = SilentShard(entry.log).With("cause", status.message());
      changed = !entry.status.ok() || !entry.ends || !SameEnds(*entry.ends, *(*found)[i]);
      if (entry.status.ok()) entry.ends = *(*found)[i];
      entry.ticket = ticket;
      entry.hint = hints[i];
      entry.checked_at = began;
    }
    std::erase_if(entry.waiters, [changed](const WaiterPtr& waiter) {
      if (changed || waiter->any_result) waiter->event.Set();
      return changed || waiter->any_result;
    });
    if (!entry.waiters.empty() && entry.hint != meta_.ChangeHint(entry.partition)) QueueLookupLocked(entry, now);
  }
  co_return status;
}

Task<void> LogWatch::Watch(LogId log, std::uint64_t hint) {
  const Partition partition = Partition::OfLog(log);
  const OpContext context = OpContext().WithCancel(stop_.get_token());
  while (true) {
    const Status waited =
        co_await meta_.AwaitChange(context.WithDeadline(runtime_.Now() + kWatchTime), partition, hint);
    if (!waited.ok()) (void)co_await SleepFor(runtime_, context, std::chrono::seconds(1));
    hint = meta_.ChangeHint(partition);
    const MutexLock lock(mutex_);
    Entry& entry = entries_.at(log);
    entry.watched = !entry.waiters.empty() && !stop_.stop_requested();
    if (!entry.watched) co_return;
    if (hint != entry.hint) QueueLookupLocked(entry, runtime_.Now());
  }
}

}  // namespace lakestream
