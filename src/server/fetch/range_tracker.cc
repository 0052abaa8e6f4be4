#include "server/fetch/range_tracker.h"

#include <algorithm>
#include <map>
#include <numeric>
#include <set>
#include <utility>

#include "format/gateway_keys.h"
#include "log/trim/log_start.h"
#include "server/topics/await.h"

namespace lakestream::server {
namespace {

constexpr Duration kSweepInterval = std::chrono::seconds(5);
/// A range of this age is looked up again by the next sweep.
constexpr Duration kRecheckAge = std::chrono::seconds(10);
constexpr Duration kUnusedAge = std::chrono::seconds(30);
constexpr Duration kWatchTime = std::chrono::seconds(60);
constexpr Duration kLookupTimeout = std::chrono::seconds(10);
/// How long a slow shard may hold up a request that other shards have answered.
constexpr Duration kShardPatience = std::chrono::milliseconds(500);
constexpr std::size_t kLogsPerLookup = 500;

}  // namespace

RangeTracker::RangeTracker(Runtime& runtime, MetadataStore& metadata, LogStorage storage)
    : runtime_(runtime), metadata_(metadata), storage_(storage), gate_(runtime) {}

RangeTracker::Entry& RangeTracker::UseLocked(LogId log, MonotonicTime now) {
  Entry& entry = entries_.try_emplace(log, log).first->second;
  entry.used_at = now;
  return entry;
}

void RangeTracker::QueueLookupLocked(LogId log, Entry& entry, MonotonicTime now) {
  if (entry.lookup_since) return;
  entry.lookup_since = now;
  // The task starts by way of the executor, so whatever is queued until then joins the batch.
  if (queued_.empty()) gate_.Spawn(StartLookups());
  queued_.push_back(log);
}

void RangeTracker::AddWaiter(Entry& entry, const WaiterPtr& waiter) {
  // A request may name a partition many times.
  if (entry.waiters.empty() || entry.waiters.back() != waiter) entry.waiters.push_back(waiter);
}

void RangeTracker::RemoveWaiter(const std::vector<LogId>& logs, const WaiterPtr& waiter) {
  const MonotonicTime now = runtime_.Now();
  const std::lock_guard lock(mutex_);
  for (const LogId log : logs) std::erase(UseLocked(log, now).waiters, waiter);
}

MonotonicTime RangeTracker::GiveUpTimeLocked(const std::vector<StreamPosition>& positions,
                                             const std::vector<std::size_t>& pending) {
  if (pending.size() == positions.size()) return MonotonicTime::max();
  std::set<ShardId> slow;
  MonotonicTime latest = MonotonicTime::min();
  for (const std::size_t i : pending) {
    const Entry& entry = entries_.at(positions[i].log);
    slow.insert(metadata_.ShardIdOf(entry.partition));
    latest = std::max(latest, entry.lookup_since.value_or(latest));
  }
  const auto elsewhere = [&](const StreamPosition& position) {
    return !slow.contains(metadata_.ShardIdOf(Partition::OfLog(position.log)));
  };
  return std::ranges::any_of(positions, elsewhere) ? latest + kShardPatience : MonotonicTime::max();
}

Task<std::vector<Result<PartitionRange>>> RangeTracker::Ranges(OpContext context,
                                                               const std::vector<StreamPosition>* positions,
                                                               Ticket since, bool fresh) {
  std::vector<Result<PartitionRange>> ranges(positions->size(), PartitionRange());
  std::vector<std::size_t> pending(positions->size());
  std::iota(pending.begin(), pending.end(), 0);
  for (bool waiting = true;;) {
    WaiterPtr waiter;
    std::vector<LogId> awaited;
    MonotonicTime give_up;
    {
      const MonotonicTime now = runtime_.Now();
      const std::lock_guard lock(mutex_);
      std::erase_if(pending, [&](std::size_t i) {
        const StreamPosition& position = (*positions)[i];
        Entry& entry = UseLocked(position.log, now);
        const bool covers = !fresh && entry.range && entry.status.ok() && position.offset <= entry.range->end;
        const bool current = entry.ticket > since || (covers && entry.hint == metadata_.ChangeHint(entry.partition));
        if (!current && waiting) {
          QueueLookupLocked(position.log, entry, now);
          awaited.push_back(position.log);
          return false;
        }
        // A silent shard's last range will do for an idle partition. Reading from it would hold up the others.
        if (!current && !(covers && position.offset == entry.range->end)) {
          ranges[i] = Unavailable("the metadata store has not responded").With("log", position.log.value());
        } else if (entry.range && entry.status.ok()) {
          ranges[i] = *entry.range;
        } else {
          ranges[i] = entry.status;
        }
        return true;
      });
      if (pending.empty()) break;
      give_up = GiveUpTimeLocked(*positions, pending);
      waiter = std::make_shared<Waiter>(runtime_.executor, true);
      for (const LogId log : awaited) AddWaiter(entries_.at(log), waiter);
    }
    const Status woken = co_await waiter->event.WaitFor(context.WithDeadline(give_up));
    RemoveWaiter(awaited, waiter);
    waiting = woken.ok();
  }
  co_return ranges;
}

Task<void> RangeTracker::AwaitChange(OpContext context, const std::vector<StreamPosition>* positions,
                                     const std::vector<Result<PartitionRange>>* seen) {
  const auto waiter = std::make_shared<Waiter>(runtime_.executor, false);
  std::vector<LogId> awaited;
  bool changed = false;
  {
    const MonotonicTime now = runtime_.Now();
    const std::lock_guard lock(mutex_);
    changed = interrupted_;
    for (std::size_t i = 0; i < positions->size() && !changed; ++i) {
      if (!(*seen)[i].ok()) continue;
      const LogId log = (*positions)[i].log;
      Entry& entry = UseLocked(log, now);
      changed = entry.range != *(*seen)[i] || !entry.status.ok();
      AddWaiter(entry, waiter);
      awaited.push_back(log);
      const std::uint64_t hint = metadata_.ChangeHint(entry.partition);
      if (hint != entry.hint) QueueLookupLocked(log, entry, now);
      if (!entry.watched) entry.watched = gate_.Spawn(Watch(log, hint));
    }
  }
  if (!changed) (void)co_await waiter->event.WaitFor(std::move(context));
  RemoveWaiter(awaited, waiter);
}

void RangeTracker::Distrust(LogId log) {
  const std::lock_guard lock(mutex_);
  Entry& entry = UseLocked(log, runtime_.Now());
  entry.hint = ~metadata_.ChangeHint(entry.partition);
}

void RangeTracker::Interrupt() {
  const std::lock_guard lock(mutex_);
  interrupted_ = true;
  for (const auto& [log, entry] : entries_) {
    for (const WaiterPtr& waiter : entry.waiters) waiter->event.Set();
  }
}

Task<void> RangeTracker::StartLookups() {
  std::vector<LogId> logs;
  {
    const std::lock_guard lock(mutex_);
    logs.swap(queued_);
  }
  std::map<ShardId, std::vector<LogId>> batches;
  for (const LogId log : logs) {
    std::vector<LogId>& batch = batches[metadata_.ShardIdOf(Partition::OfLog(log))];
    batch.push_back(log);
    if (batch.size() == kLogsPerLookup) gate_.Spawn(LookUp(std::exchange(batch, {})));
  }
  for (auto& [shard, batch] : batches) {
    if (!batch.empty()) gate_.Spawn(LookUp(std::move(batch)));
  }
  co_return;
}

Task<std::vector<Result<PartitionRange>>> RangeTracker::ReadFromStore(OpContext context,
                                                                      const std::vector<LogId>* logs) {
  AsyncResult<std::vector<Result<LogRange>>> reading = storage_.GetRanges(*logs);
  std::vector<ReadRequest> requests;
  for (const LogId log : *logs) requests.push_back(ReadRequest{Partition::OfLog(log), LogStartKey(log)});
  const Result<std::vector<ReadAnswer>> starts = co_await metadata_.Read(context, std::move(requests));
  const Result<std::vector<Result<LogRange>>> stored = co_await AwaitOrCancel(runtime_, context, std::move(reading));
  std::vector<Result<PartitionRange>> ranges;
  if (!starts.ok() || !stored.ok()) {
    ranges.assign(logs->size(), starts.ok() ? stored.status() : starts.status());
    co_return ranges;
  }
  for (std::size_t i = 0; i < logs->size(); ++i) {
    const Result<LogRange>& range = (*stored)[i];
    const Result<Offset> start = DecodeLogStart((*starts)[i]);
    if (!range.ok() || !start.ok()) {
      ranges.emplace_back(range.ok() ? start.status() : range.status());
    } else {
      // The start may have been read later than the end.
      const Offset first = std::max(range->first, *start);
      ranges.emplace_back(PartitionRange{first, std::max(first, range->end), range->cumulative_size});
    }
  }
  co_return ranges;
}

Task<void> RangeTracker::LookUp(std::vector<LogId> logs) {
  const Ticket ticket = ++last_ticket_;
  lookups_ += std::ssize(logs);
  std::vector<std::uint64_t> hints;
  for (const LogId log : logs) hints.push_back(metadata_.ChangeHint(Partition::OfLog(log)));
  const OpContext context = OpContext().WithCancel(stop_.get_token()).WithDeadline(runtime_.Now() + kLookupTimeout);
  const std::vector<Result<PartitionRange>> ranges = co_await ReadFromStore(context, &logs);

  const MonotonicTime now = runtime_.Now();
  const std::lock_guard lock(mutex_);
  for (std::size_t i = 0; i < logs.size(); ++i) {
    Entry& entry = entries_.at(logs[i]);
    const bool changed = !ranges[i].ok() || entry.range != *ranges[i];
    if (ranges[i].ok()) entry.range = *ranges[i];
    entry.status = ranges[i].status();
    entry.ticket = ticket;
    entry.hint = hints[i];
    entry.checked_at = now;
    entry.lookup_since.reset();
    std::erase_if(entry.waiters, [changed](const WaiterPtr& waiter) {
      if (changed || waiter->any_result) waiter->event.Set();
      return changed || waiter->any_result;
    });
    if (!entry.waiters.empty() && entry.hint != metadata_.ChangeHint(entry.partition)) {
      QueueLookupLocked(logs[i], entry, now);
    }
  }
}

Task<void> RangeTracker::Watch(LogId log, std::uint64_t hint) {
  const Partition partition = Partition::OfLog(log);
  const OpContext context = OpContext().WithCancel(stop_.get_token());
  while (true) {
    const Status waited =
        co_await metadata_.AwaitChange(context.WithDeadline(runtime_.Now() + kWatchTime), partition, hint);
    if (!waited.ok()) (void)co_await SleepFor(runtime_, context, std::chrono::seconds(1));
    hint = metadata_.ChangeHint(partition);
    const std::lock_guard lock(mutex_);
    Entry& entry = entries_.at(log);
    entry.watched = !entry.waiters.empty() && !stop_.stop_requested();
    if (!entry.watched) co_return;
    if (hint != entry.hint) QueueLookupLocked(log, entry, runtime_.Now());
  }
}

Task<void> RangeTracker::Sweep() {
  const OpContext context = OpContext().WithCancel(stop_.get_token());
  while (true) {
    const Status slept = co_await SleepFor(runtime_, context, kSweepInterval);
    if (!slept.ok()) co_return;
    const MonotonicTime now = runtime_.Now();
    const std::lock_guard lock(mutex_);
    for (auto at = entries_.begin(); at != entries_.end();) {
      Entry& entry = at->second;
      const bool unused = entry.waiters.empty() && entry.used_at + kUnusedAge < now;
      if (unused && !entry.watched && !entry.lookup_since) {
        at = entries_.erase(at);
        continue;
      }
      if (entry.checked_at + kRecheckAge <= now) QueueLookupLocked(at->first, entry, now);
      ++at;
    }
  }
}

void RangeTracker::Start() { gate_.Spawn(Sweep()); }

Task<void> RangeTracker::Stop() {
  stop_.request_stop();
  return gate_.Close();
}

}  // namespace lakestream::server
