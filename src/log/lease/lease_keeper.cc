#include "log/lease/lease_keeper.h"

#include <algorithm>
#include <atomic>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "base/invariant.h"
#include "base/logging.h"
#include "base/try.h"
#include "format/log_isolation.h"
#include "format/log_records.h"
#include "log/isolation/isolation.h"
#include "log/lease/fence_watcher.h"
#include "log/lease/offset_recheck.h"
#include "log/lease/until_closed.h"
#include "meta/shard_sessions.h"
#include "runtime/backoff.h"
#include "runtime/gate.h"
#include "runtime/semaphore.h"
#include "runtime/when_all.h"

namespace lakestream {

LeaseUse::LeaseUse(std::shared_ptr<HeldLease> lease) : lease_(std::move(lease)) {
  if (lease_) ++lease_->changes;
}
LeaseUse::LeaseUse(const LeaseUse& other) : LeaseUse(other.lease_) {}
LeaseUse& LeaseUse::operator=(LeaseUse other) noexcept {
  std::swap(lease_, other.lease_);
  return *this;
}
LeaseUse::~LeaseUse() {
  if (lease_) --lease_->changes;
}
bool LeaseUse::Usable() const { return lease_ && !lease_->invalid && lease_->session->ProvablyAlive(); }
bool LeaseUse::Fenced() const { return lease_ && lease_->fenced; }
bool LeaseUse::Isolated() const { return lease_ && lease_->isolated; }
std::uint64_t LeaseUse::serial() const { return lease_ ? lease_->serial : 0; }
const std::shared_ptr<MetadataSession>& LeaseUse::session() const { return lease_->session; }
std::int64_t LeaseUse::StoreMillis(MonotonicTime now) const {
  return lease_->created_ms + ToMillis(now - lease_->answered_at);
}
std::optional<Offset> LeaseUse::known_end() const {
  const std::int64_t end = lease_->known_end;
  return end < 0 ? std::nullopt : std::optional<Offset>(Offset(end));
}
void LeaseUse::AdvanceKnownEnd(Offset end) const {
  std::int64_t known = lease_->known_end;
  while (known < end.value() && !lease_->known_end.compare_exchange_weak(known, end.value())) {
  }
}
void LeaseUse::Invalidate() const { lease_->invalid = true; }
void LeaseUse::KeepForUnknownChange() const { lease_->kept = true; }

namespace {

/// Leases in an order that no memory address decides.
struct BySerial {
  bool operator()(const std::shared_ptr<HeldLease>& a, const std::shared_ptr<HeldLease>& b) const {
    return a->serial < b->serial;
  }
};

/// Bounds the memory and the load on the store when very many leases become idle together.
constexpr std::size_t kMaxIdleReleasesPerPoll = 5000;
/// The isolation records may be on a failed shard, which must not delay leases on other shards for long.
constexpr Duration kFirstIsolationWait = std::chrono::seconds(1);
constexpr Duration kIsolationBackstop = std::chrono::seconds(60);
constexpr Duration kStoreCallTime = std::chrono::seconds(10);
constexpr Backoff kReleaseBackoff{std::chrono::milliseconds(10), std::chrono::seconds(1)};
constexpr Backoff kInDoubtBackoff{std::chrono::milliseconds(10), std::chrono::seconds(10)};
constexpr Duration kInDoubtLeaseTime = std::chrono::minutes(2);
/// A store may hold a finished request, and the use of the lease in it, a moment longer than its caller waits.
constexpr Backoff kLastUseBackoff{std::chrono::milliseconds(1), std::chrono::milliseconds(100)};
constexpr int kLastUseRetries = 8;
/// Nothing new begins under a lease that is out of use, so its fence is not urgent.
constexpr Duration kSlowFencePoll = std::chrono::seconds(10);

}  // namespace

struct LeaseKeeper::Parts {
  Parts(Runtime& r, MetadataStore& m, const WriterOptions& o)
      : runtime(r),
        meta(m),
        options(o),
        sessions(r, m, o.session_timeout),
        fences(r, m, gate,
               [this](const HeldLeasePtr& lease) {
                 lease->fenced = true;
                 Retire(lease);
               }),
        first_isolation_look(r),
        gate(r) {}

  Runtime& runtime;
  MetadataStore& meta;
  const WriterOptions options;

  std::atomic<std::uint64_t> last_serial{0};
  ShardSessions sessions;
  FenceWatcher fences;
  std::mutex mutex;
  /// Sessions that give way to a fence: they get no new leases, and are closed once their changes have ended.
  std::vector<std::shared_ptr<MetadataSession>> draining;
  std::int64_t taken = 0;
  std::map<LogId, std::shared_ptr<HeldLease>> leases;
  /// Out of use, but their records may still stand.
  std::set<std::shared_ptr<HeldLease>, BySerial> leaving;
  std::vector<LogId> isolated;  ///< as last seen, in order
  std::optional<std::uint64_t> isolation_hint;  ///< from before `isolated` was listed
  MonotonicTime isolation_listed_at{};
  std::atomic<bool> isolation_tried{false};
  std::atomic<bool> listing_isolation{false};
  std::map<LogId, std::shared_ptr<AsyncMutex>> taking;

  AsyncMutex first_isolation_look;
  std::stop_source stop;
  Gate gate;  ///< last, so that it goes first: its tasks use everything above

  OpContext CallContext() const {
    return OpContext().WithDeadline(runtime.Now() + kStoreCallTime).WithCancel(stop.get_token());
  }

  /// The use counts from inside the lock, so that no idle lease is given up while it is handed out.
  LeaseUse FindUsable(LogId log) {
    std::shared_ptr<HeldLease> useless;
    {
      const std::lock_guard lock(mutex);
      const auto found = leases.find(log);
      if (found == leases.end()) return LeaseUse();
      const std::shared_ptr<HeldLease>& lease = found->second;
      if (!lease->invalid && lease->session->ProvablyAlive()) {
        lease->last_used_ns = runtime.Now().time_since_epoch().count();
        lease->unwanted = false;
        return LeaseUse(lease);
      }
      useless = lease;
    }
    Retire(useless);
    return LeaseUse();
  }

  /// Not only from the next poll on: a process may append once, and end. To share an object is no error, so one that
  /// cannot look goes on.
  Task<Status> LookForIsolationOnce(OpContext context) {
    LS_CO_ASSIGN(const AsyncMutex::Lock one_at_a_time, co_await first_isolation_look.Acquire(context));
    if (isolation_tried) co_return OkStatus();
    context.deadline = std::min(context.deadline, runtime.Now() + kFirstIsolationWait);
    if (!listing_isolation.exchange(true)) co_await LookForIsolation(std::move(context));
    isolation_tried = true;
    co_return OkStatus();
  }

  Task<Result<LeaseUse>> Take(OpContext context, LogId log) {
    const Partition partition = Partition::OfLog(log);
    if (!isolation_tried) LS_CO_TRY(co_await LookForIsolationOnce(context));
    LS_CO_ASSIGN(std::shared_ptr<MetadataSession> live, co_await sessions.For(context, partition));
    std::string token = runtime.random.Uuid();
    const auto lease = std::make_shared<HeldLease>(++last_serial, log, token, live);
    const Result<WriteAnswer> created = co_await meta.CreateEphemeral(
        context, partition, WriteLeaseKey(log, token), Buffer::CopyOf(token), live);
    if (!created.ok()) {
      if (created.status().code() == StatusCode::kIndeterminate) gate.Spawn(DeleteInDoubt(lease));
      // Fenced here speaks of the session, not of the log: a retry gets a new session.
      if (created.status().code() == StatusCode::kFenced) sessions.Forget(live);
      if (created.status().code() == StatusCode::kFenced || created.status().code() == StatusCode::kIndeterminate) {
        co_return created.status().As(StatusCode::kUnavailable).With("log", log.value());
      }
      co_return created.status().With("log", log.value());
    }
    lease->created_ms = created->created_ms;
    lease->answered_at = runtime.Now();
    lease->checked = fences.Sample(log);
    // The lease record stands before the fence is read: whoever fences the log sees the one or we see the other.
    const Result<ReadAnswer> fence = co_await meta.Get(context, partition, WriteFenceKey(log));
    if (!fence.ok() || fence->has_value()) {
      lease->fenced = fence.ok();
      Retire(lease);
      if (!fence.ok()) co_return fence.status().With("log", log.value());
      co_return Fenced("the log is being deleted").With("log", log.value());
    }
    lease->last_used_ns = runtime.Now().time_since_epoch().count();
    lease->offsets_checked_ns = lease->last_used_ns.load();
    LeaseUse use(lease);
    std::shared_ptr<HeldLease> former;
    {
      const std::lock_guard lock(mutex);
      former = std::ranges::count(draining, live) > 0 ? lease : std::exchange(leases[log], lease);
      lease->isolated = std::binary_search(isolated.begin(), isolated.end(), log);
      ++taken;
    }
    if (former) Retire(former);
    if (former == lease) co_return Unavailable("the session of a new lease is being closed").With("log", log.value());
    co_return use;
  }

  Task<Result<LeaseUse>> TakeInTurn(OpContext context, LogId log, AsyncMutex& turn) {
    LS_CO_ASSIGN(const AsyncMutex::Lock one_at_a_time, co_await turn.Acquire(context));
    if (LeaseUse held = FindUsable(log)) co_return held;
    co_return co_await Take(std::move(context), log);
  }

  /// Takes a lease out of use. Its record is deleted once nothing is under way under it.
  void Retire(const std::shared_ptr<HeldLease>& lease) {
    {
      const std::lock_guard lock(mutex);
      const auto found = leases.find(lease->log);
      if (found != leases.end() && found->second == lease) leases.erase(found);
      lease->invalid = true;
      if (!leaving.insert(lease).second) return;
    }
    gate.Spawn(Release(lease));
  }

  struct FenceWatch {
    MonotonicTime looked;
    std::optional<MonotonicTime> seen;
    std::optional<MonotonicTime> quiet_since;  ///< only an unknown change has been left since then
  };

  /// A change that never ends would keep its log from being deleted for as long as this process lives. Its lease must
  /// not be given back, so the session ends instead, `index_deadline` after a fence was seen.
  Task<void> GiveWayToFence(std::shared_ptr<HeldLease> lease, FenceWatch* watch) {
    if (!lease->fenced && runtime.Now() - watch->looked >= kSlowFencePoll) {
      const Result<ReadAnswer> fence =
          co_await meta.Get(CallContext(), Partition::OfLog(lease->log), WriteFenceKey(lease->log));
      watch->looked = runtime.Now();
      if (fence.ok() && fence->has_value()) lease->fenced = true;
    }
    const MonotonicTime now = runtime.Now();
    if (lease->changes == 0 && !watch->quiet_since) watch->quiet_since = now;
    if (watch->quiet_since && now - *watch->quiet_since >= options.times.index_deadline) lease->overdue = true;
    if (!lease->fenced) co_return;
    if (!watch->seen) watch->seen = now;
    if (now - *watch->seen < options.times.index_deadline) co_return;
    lease->overdue = true;
    StartDraining(lease->session);
  }

  void StartDraining(const std::shared_ptr<MetadataSession>& ending) {
    sessions.Forget(ending);
    std::vector<HeldLeasePtr> held;
    {
      const std::lock_guard lock(mutex);
      if (std::ranges::count(draining, ending) > 0) return;
      std::erase_if(draining, [](const auto& session) { return !session->ProvablyAlive(); });
      draining.push_back(ending);
      for (const auto& [log, lease] : leases) {
        if (lease->session == ending) held.push_back(lease);
      }
    }
    for (const HeldLeasePtr& lease : held) Retire(lease);
    gate.Spawn(CloseWhenDrained(ending));
  }

  bool Drained(const std::shared_ptr<MetadataSession>& ending) {
    const std::lock_guard lock(mutex);
    return std::ranges::none_of(leaving, [&ending](const HeldLeasePtr& lease) {
      return lease->session == ending && (lease->changes > 0 || lease->kept) && !lease->overdue;
    });
  }

  /// Ending a session removes the leases of its other logs too, so their changes end first.
  Task<void> CloseWhenDrained(std::shared_ptr<MetadataSession> ending) {
    const OpContext until_stopped = OpContext().WithCancel(stop.get_token());
    for (int retry = 0; !Drained(ending); ++retry) {
      const Status slept = co_await kReleaseBackoff.Sleep(runtime, until_stopped, retry);
      if (!slept.ok()) co_return;
    }
    // The leases of a lost session are no longer tracked, so it is left to expire.
    for (int retry = 0; ending->ProvablyAlive(); ++retry) {
      const Status closed = co_await Close(until_stopped, ending);
      if (closed.ok()) co_return;
      const Status slept = co_await kReleaseBackoff.Sleep(runtime, until_stopped, retry);
      if (!slept.ok()) co_return;
    }
  }

  Task<Status> Close(OpContext context, std::shared_ptr<MetadataSession> ending) {
    return UntilClosed(runtime, std::move(context), [ending](OpContext c) { return ending->Close(std::move(c)); });
  }

  Task<void> Release(std::shared_ptr<HeldLease> lease) {
    const OpContext until_stopped = OpContext().WithCancel(stop.get_token());
    FenceWatch watch;
    watch.looked = runtime.Now();
    // Once the session has ended the store removes the record by itself.
    for (int retry = 0; lease->session->ProvablyAlive(); ++retry) {
      const bool changing = lease->changes > 0;
      if (!changing && lease->kept) {
        const Status settled = co_await meta.Barrier(CallContext(), Partition::OfLog(lease->log));
        if (settled.ok()) lease->kept = false;
      }
      if (!changing && !lease->kept) {
        const Status deleted = co_await meta.Delete(CallContext(), Partition::OfLog(lease->log),
                                                          WriteLeaseKey(lease->log, lease->token));
        if (deleted.ok()) break;
      } else {
        co_await GiveWayToFence(lease, &watch);
      }
      const Status slept = co_await kReleaseBackoff.Sleep(runtime, until_stopped, retry);
      if (!slept.ok()) co_return;
    }
    const std::lock_guard lock(mutex);
    leaving.erase(lease);
    if (lease->gone != nullptr) lease->gone->Set();
  }

  /// The create of this record may still be applied, even after a delete, and would then block the log's deletion. So
  /// the delete is repeated until one follows a barrier, or the create is too old to be in flight.
  Task<void> DeleteInDoubt(HeldLeasePtr lease) {
    const OpContext until_stopped = OpContext().WithCancel(stop.get_token());
    const Partition partition = Partition::OfLog(lease->log);
    const MonotonicTime too_old = runtime.Now() + kInDoubtLeaseTime;
    for (int retry = 0; lease->session->ProvablyAlive(); ++retry) {
      const Status barrier = co_await meta.Barrier(CallContext(), partition);
      const bool settled = barrier.ok() || runtime.Now() >= too_old;
      const Status deleted = co_await meta.Delete(CallContext(), partition, WriteLeaseKey(lease->log, lease->token));
      if (deleted.ok() && settled) co_return;
      const Status slept = co_await kInDoubtBackoff.Sleep(runtime, until_stopped, retry);
      if (!slept.ok()) co_return;
    }
  }

  Task<void> Background() {
    MonotonicTime rechecked = runtime.Now();
    while (true) {
      const OpContext until_stopped = OpContext().WithCancel(stop.get_token());
      const Status slept = co_await SleepFor(runtime, until_stopped, options.fence_poll);
      if (!slept.ok()) co_return;
      const std::vector<HeldLeasePtr> held = Held();
      fences.Poll(CallContext(), held);
      if (!held.empty() && IsolationMayHaveChanged() && !listing_isolation.exchange(true)) {
        gate.Spawn(LookForIsolation(CallContext()));
      }
      if (!held.empty() && runtime.Now() - rechecked >= kOffsetRecheckInterval) {
        rechecked = runtime.Now();
        gate.Spawn(RecheckWrittenLogs(runtime, meta, CallContext(), held));
      }
      RetireIdle();
    }
  }

  std::vector<HeldLeasePtr> Held() {
    const std::lock_guard lock(mutex);
    std::vector<HeldLeasePtr> held;
    held.reserve(leases.size());
    for (const auto& [log, lease] : leases) held.push_back(lease);
    return held;
  }

  bool IsolationMayHaveChanged() {
    const std::uint64_t hint = meta.PrefixHint(LogIsolationKeys().first);
    const std::lock_guard lock(mutex);
    return hint != isolation_hint || runtime.Now() - isolation_listed_at >= kIsolationBackstop;
  }

  /// Requires: the caller has set `listing_isolation`.
  Task<void> LookForIsolation(OpContext context) {
    const std::uint64_t hint = meta.PrefixHint(LogIsolationKeys().first);
    Task<Result<std::vector<LogId>>> list = ListIsolated(meta, std::move(context));
    Result<std::vector<LogId>> found = co_await list;
    const std::lock_guard lock(mutex);
    listing_isolation = false;
    if (!found.ok()) co_return;
    isolation_hint = hint;
    isolation_listed_at = runtime.Now();
    const auto tell = [this](const std::vector<LogId>& logs, bool alone) {
      for (const LogId log : logs) {
        const auto lease = leases.find(log);
        if (lease != leases.end()) lease->second->isolated = alone;
      }
    };
    tell(isolated, false);
    isolated = *std::move(found);
    tell(isolated, true);
  }

  void RetireIdle() {
    std::vector<std::shared_ptr<HeldLease>> idle;
    {
      const std::lock_guard lock(mutex);
      const MonotonicTime before = runtime.Now() - options.lease_idle;
      for (const auto& [log, lease] : leases) {
        const bool expired = lease->unwanted || lease->last_used() < before;
        if (lease->changes == 0 && expired) idle.push_back(lease);
        if (idle.size() == kMaxIdleReleasesPerPoll) break;
      }
      for (const std::shared_ptr<HeldLease>& lease : idle) lease->invalid = true;
    }
    for (const std::shared_ptr<HeldLease>& lease : idle) Retire(lease);
  }
};

LeaseKeeper::LeaseKeeper(Runtime& runtime, MetadataStore& meta, const WriterOptions& options)
    : parts_(std::make_shared<Parts>(runtime, meta, options)) {}
LeaseKeeper::~LeaseKeeper() = default;

void LeaseKeeper::Start() { parts_->gate.Spawn(parts_->Background()); }

Task<Result<LeaseUse>> LeaseKeeper::Acquire(OpContext context, LogId log) {
  const std::shared_ptr<Parts> parts = parts_;
  if (LeaseUse held = parts->FindUsable(log)) co_return held;
  std::shared_ptr<AsyncMutex> turn;
  {
    const std::lock_guard lock(parts->mutex);
    std::shared_ptr<AsyncMutex>& entry = parts->taking[log];
    if (!entry) entry = std::make_shared<AsyncMutex>(parts->runtime);
    turn = entry;
  }
  Result<LeaseUse> taken = co_await parts->TakeInTurn(std::move(context), log, *turn);
  {
    const std::lock_guard lock(parts->mutex);
    // Whoever waits for the turn holds it too; with another mutex a second lease would be taken beside it.
    if (turn.use_count() == 2) parts->taking.erase(log);
  }
  co_return taken;
}

LeaseUse LeaseKeeper::TryAcquire(LogId log) { return parts_->FindUsable(log); }

Task<Status> LeaseKeeper::Release(OpContext context, LogId log) {
  const std::shared_ptr<Parts> parts = parts_;
  std::shared_ptr<HeldLease> lease;
  {
    const std::lock_guard lock(parts->mutex);
    const auto found = parts->leases.find(log);
    if (found == parts->leases.end()) co_return OkStatus();
    lease = found->second;
    lease->unwanted = true;
  }
  for (int retry = 0; retry < kLastUseRetries && lease->unwanted && lease->changes > 0; ++retry) {
    LS_CO_TRY(co_await kLastUseBackoff.Sleep(parts->runtime, context, retry));
  }
  {
    const std::lock_guard lock(parts->mutex);
    if (!lease->unwanted || lease->changes > 0) co_return OkStatus();
    lease->invalid = true;
  }
  parts->Retire(lease);
  std::shared_ptr<Event> gone;
  {
    const std::lock_guard lock(parts->mutex);
    if (lease->kept || !parts->leaving.contains(lease) || parts->stop.stop_requested()) co_return OkStatus();
    if (lease->gone == nullptr) lease->gone = std::make_shared<Event>(parts->runtime.executor);
    gone = lease->gone;
  }
  co_return co_await gone->WaitFor(std::move(context));
}

void LeaseKeeper::EndSessions() {
  for (const std::shared_ptr<MetadataSession>& session : parts_->sessions.TakeAll()) parts_->StartDraining(session);
}

LeaseStats LeaseKeeper::stats() const {
  LeaseStats stats;
  stats.fence_reads = parts_->fences.reads();
  const std::lock_guard lock(parts_->mutex);
  stats.held = static_cast<std::int64_t>(parts_->leases.size());
  stats.taken = parts_->taken;
  return stats;
}

Task<Status> LeaseKeeper::Stop(OpContext context) {
  const std::shared_ptr<Parts> parts = parts_;
  parts->stop.request_stop();
  co_await parts->gate.Close();
  std::vector<std::shared_ptr<MetadataSession>> sessions = parts->sessions.TakeAll();
  {
    const std::lock_guard lock(parts->mutex);
    for (const std::shared_ptr<MetadataSession>& session : parts->draining) {
      if (session->ProvablyAlive()) sessions.push_back(session);
    }
    // The end of a session removes its lease records. Where a change may still happen, the records stay until the
    // process has ended and cannot make it any more.
    const auto spare_if_in_use = [&sessions](const HeldLeasePtr& lease) {
      if (lease->changes > 0 || lease->kept) std::erase(sessions, lease->session);
    };
    for (const auto& [log, lease] : parts->leases) spare_if_in_use(lease);
    for (const HeldLeasePtr& lease : parts->leaving) {
      spare_if_in_use(lease);
      if (lease->gone != nullptr) lease->gone->Set();
    }
  }
  std::vector<Task<Status>> closing;
  closing.reserve(sessions.size());
  for (const std::shared_ptr<MetadataSession>& session : sessions) closing.push_back(parts->Close(context, session));
  const std::vector<Status> closed = co_await WhenAll(parts->runtime, std::move(closing));
  for (const Status& status : closed) LS_CO_TRY(status);
  co_return OkStatus();
}

}  // namespace lakestream
