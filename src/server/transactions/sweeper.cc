#include "server/transactions/sweeper.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/try.h"
#include "log/fields/log_fields.h"
#include "meta/record_update.h"
#include "runtime/when_all.h"
#include "server/cluster/membership.h"
#include "server/core/settings.h"
#include "server/topics/topic_cache.h"
#include "server/transactions/keys.h"

namespace lakestream::server::txn {
namespace {

// A slot is scanned at most once in this time for each of its IDs. The ledgers still show overdue transactions.
constexpr Duration kScanTimePerId = std::chrono::milliseconds(10);
// In case a change hint is lost.
constexpr Duration kQuietScanInterval = std::chrono::minutes(1);
constexpr Duration kFullCensusAge = std::chrono::seconds(1);
// An ID that is idle for this long gives way to a new one of the same user. Flink uses one for each checkpoint.
constexpr std::int64_t kEvictableMs = 3'600'000;
constexpr std::int64_t kUsersAtLimit = 10;
// A younger entry or decision is probably in the hands of its producer.
constexpr std::int64_t kYoungMs = 2000;
constexpr Duration kAllLedgersInterval = std::chrono::minutes(10);
constexpr std::size_t kLedgersPerRead = 1000;

Status FirstFailure(const std::vector<Status>& results) {
  const auto failed = std::ranges::find_if_not(results, &Status::ok);
  return failed == results.end() ? OkStatus() : *failed;
}

bool IsYoung(std::int64_t time_ms, std::int64_t now_ms) {
  return time_ms > now_ms - kYoungMs && time_ms < now_ms + kYoungMs;
}

}  // namespace

Sweeper::Sweeper(GatewayContext& gateway, TopicCache& topics, Background& background, Ledgers& ledgers,
                 TransactionStore& store)
    : gateway_(gateway),
      topics_(topics),
      background_(background),
      ledgers_(ledgers),
      store_(store),
      interval_(gateway.settings.Millis("transaction.abort.timed.out.transaction.cleanup.interval.ms")),
      id_expiration_ms_(gateway.settings.Int("transactional.id.expiration.ms")),
      ids_per_user_((gateway.settings.Int("max.transactional.ids.per.user") + kSlots - 1) / kSlots),
      ids_limit_(gateway.limits.Add("transactional_ids", "max.transactional.ids.per.user")) {
  for (int slot = 0; slot < kSlots; ++slot) scanning_.emplace_back(gateway.runtime);
  gateway.membership.OnChange([this] { view_changed_ = true; });
}

void Sweeper::Start() {
  BackgroundWork& work = background_.work;
  work.Spawn(RepeatEvery(gateway_.runtime, work.context(), interval_, std::bind_front(&Sweeper::SweepDueSlots, this)));
  work.Spawn(RepeatEvery(gateway_.runtime, work.context(), interval_,
                         [this](const OpContext&) { return SweepWatchedLedgers(); }));
}

bool Sweeper::Sweeps(int slot) const {
  const std::shared_ptr<const ClusterView> view = gateway_.membership.view();
  return view->IsSelf(view->CoordinatorOf(slot));
}

bool Sweeper::IsDue(int slot, std::uint64_t hint) const {
  const MonotonicTime now = gateway_.runtime.Now();
  const MutexLock lock(mutex_);
  const auto found = census_.find(slot);
  if (found == census_.end()) return true;
  const Census& census = found->second;
  if (now < census.at + census.ids * kScanTimePerId) return false;
  return census.open > 0 || census.hint != hint || now >= census.at + kQuietScanInterval;
}

Task<void> Sweeper::SweepDueSlots(OpContext context) {
  Runtime& runtime = gateway_.runtime;
  const std::uint64_t hint = gateway_.metadata.PrefixHint(kTransactionPrefix);
  std::vector<Task<Status>> sweeps;
  for (int slot = 0; slot < kSlots; ++slot) {
    if (Sweeps(slot) && IsDue(slot, hint)) sweeps.push_back(SweepSlot(context, slot, runtime.Now()));
  }
  const std::vector<Status> results = co_await WhenAll(runtime, std::move(sweeps));
  background_.Report(FirstFailure(results));
}

Task<Status> Sweeper::SweepSlot(OpContext context, int slot, MonotonicTime since) {
  LS_CO_ASSIGN(const AsyncMutex::Lock turn, co_await scanning_[static_cast<std::size_t>(slot)].Acquire(context));
  std::map<TransactionRef, MonotonicTime> seen;
  {
    const MutexLock lock(mutex_);
    const auto found = census_.find(slot);
    if (found != census_.end() && found->second.at > since) co_return OkStatus();
    if (found != census_.end()) seen = found->second.open_since;
  }
  Census census;
  census.hint = gateway_.metadata.PrefixHint(kTransactionPrefix);
  const std::int64_t now_ms = background_.NowMs();
  std::vector<StoredTransaction> idle;
  std::vector<Task<Status>> endings;
  const TransactionStore::Visitor count = [&](StoredTransaction stored) {
    const TransactionRecord& record = stored.record;
    ++census.ids;
    ++census.by_user[record.user];
    if (record.state == TransactionState::kIdle) {
      if (now_ms - record.changed_ms >= std::min(kEvictableMs, id_expiration_ms_)) idle.push_back(std::move(stored));
      return;
    }
    ++census.open;
    census.oldest_started_ms = std::min(census.oldest_started_ms, record.started_ms);
    const bool open = record.state == TransactionState::kOpen;
    // The store's clock may have stalled or gone back, so the time is also measured here.
    const MonotonicTime now = gateway_.runtime.Now();
    const MonotonicTime first_seen = census.open_since[stored.ref()] =
        seen.try_emplace(stored.ref(), now).first->second;
    const bool overdue = ToMillis(now - first_seen) > record.deadline_ms() - record.started_ms;
    if (overdue || (open ? now_ms > record.deadline_ms() : !IsYoung(record.changed_ms, now_ms))) {
      endings.push_back(CloseIfEnded(stored.ref(), {}, overdue));
    }
  };
  LS_CO_TRY(co_await store_.Scan(context, slot, count));
  std::vector<Status> results = co_await WhenAll(gateway_.runtime, std::move(endings));
  const Status deleted = co_await DeleteIdle(context, std::move(idle), census);
  results.push_back(deleted);
  census.at = gateway_.runtime.Now();
  const MutexLock lock(mutex_);
  census_[slot] = std::move(census);
  co_return FirstFailure(results);
}

Task<Status> Sweeper::DeleteIdle(OpContext context, std::vector<StoredTransaction> idle, Census& census) {
  const auto changed_ms = [](const StoredTransaction& stored) { return stored.record.changed_ms; };
  std::ranges::sort(idle, {}, changed_ms);
  const std::int64_t now_ms = std::min(background_.NowMs(), ToMillis(gateway_.runtime.clock.Wall()));
  const std::int64_t expired_ms = now_ms - id_expiration_ms_;
  for (const StoredTransaction& stored : idle) {
    std::int64_t& of_user = census.by_user[stored.record.user];
    if (stored.record.changed_ms > expired_ms && of_user < ids_per_user_ - ids_per_user_ / 10) continue;
    const OpContext call = context.WithDeadline(gateway_.runtime.Now() + kStepTimeout);
    const Status deleted =
        co_await DeleteRecord(gateway_.metadata, call, TransactionKey(stored.digest), stored.version.value_or(0));
    if (IsConflict(deleted)) continue;
    LS_CO_TRY(deleted);
    --of_user;
    --census.ids;
  }
  co_return OkStatus();
}

bool Sweeper::TryAdmit(int slot, const std::string& user, MonotonicTime since) {
  const MutexLock lock(mutex_);
  const auto found = census_.find(slot);
  if (found == census_.end() || found->second.at < since) return false;
  Census& census = found->second;
  if (census.ids >= kUsersAtLimit * ids_per_user_ || census.by_user[user] >= ids_per_user_) return false;
  ++census.ids;
  ++census.by_user[user];
  return true;
}

Task<Status> Sweeper::Admit(OpContext context, int slot, std::string user) {
  const MonotonicTime now = gateway_.runtime.Now();
  if (TryAdmit(slot, user, now - kQuietScanInterval)) co_return OkStatus();
  const Status swept = co_await SweepSlot(std::move(context), slot, now - kFullCensusAge);
  if (TryAdmit(slot, user, now - kFullCensusAge)) co_return OkStatus();
  if (!swept.ok()) co_return swept.As(StatusCode::kUnavailable);  // a busy store must not look like the quota
  ids_limit_.Reached(user);
  co_return ResourceExhausted("there are too many transactional IDs");
}

Sweeper::Totals Sweeper::totals() const {
  const std::int64_t now_ms = background_.NowMs();
  Totals totals;
  const MutexLock lock(mutex_);
  for (const auto& [slot, census] : census_) {
    if (!Sweeps(slot)) continue;
    totals.ids += census.ids;
    totals.open += census.open;
    if (census.open > 0) totals.oldest_ms = std::max(totals.oldest_ms, now_ms - census.oldest_started_ms);
  }
  return totals;
}

// A gateway that crashes just after it has opened an entry can leave one that no transaction record leads to. So each
// gateway reads its share of the ledgers after each change of the view.
Task<void> Sweeper::SweepWatchedLedgers() {
  Runtime& runtime = gateway_.runtime;
  const bool all = view_changed_.exchange(false) || runtime.Now() >= all_ledgers_due_;
  if (all) {
    all_ledgers_due_ = runtime.Now() + kAllLedgersInterval;
    const std::shared_ptr<const ClusterView> view = gateway_.membership.view();
    for (const TopicPtr& topic : topics_.List()) {
      for (const LogId log : topic->stream.logs) {
        if (view->IsSelf(view->OwnerOf(log))) ledgers_.Watch(log, Duration::zero());
      }
    }
  }
  auto by_shard = GroupByShard(gateway_.metadata, ledgers_.Watched());
  std::vector<Task<Status>> sweeps;
  sweeps.reserve(by_shard.size());
  for (auto& [shard, logs] : by_shard) sweeps.push_back(SweepLedgers(std::move(logs), all));
  const std::vector<Status> results = co_await WhenAll(runtime, std::move(sweeps));
  background_.Report(FirstFailure(results));
}

Task<Status> Sweeper::SweepLedgers(std::vector<LogId> logs, bool tidy) {
  std::map<TransactionRef, std::vector<LogId>> open;
  LogQuery query(LedgerKey);
  query.logs_per_call = kLedgersPerRead;
  for (std::size_t first = 0; first < logs.size(); first += kLedgersPerRead) {
    const std::vector<LogId> batch(logs.data() + first, logs.data() + std::min(logs.size(), first + kLedgersPerRead));
    const MonotonicTime read_at = gateway_.runtime.Now();
    LS_CO_ASSIGN(const auto read, co_await ReadLogFields(gateway_.metadata, background_.Step(), batch, query));
    const std::int64_t now_ms = background_.NowMs();
    for (const LogFields& fields : read) {
      const LogId log = fields.log();
      const Result<Ledger> ledger = fields.ledger();
      background_.Report(ledger.status());
      if (!ledger.ok() || ledger->entries.empty()) ledgers_.Unwatch(log, read_at);
      if (!ledger.ok()) continue;
      if (tidy) ledgers_.Tidy(log, *ledger);
      for (const LedgerEntry& entry : ledger->entries) {
        if (!IsYoung(entry.started_ms, now_ms) || now_ms > entry.deadline_ms) open[entry.transaction].push_back(log);
      }
    }
  }
  std::vector<Task<Status>> closes;
  closes.reserve(open.size());
  for (auto& [transaction, its_logs] : open) closes.push_back(CloseIfEnded(transaction, std::move(its_logs)));
  const std::vector<Status> results = co_await WhenAll(gateway_.runtime, std::move(closes));
  co_return FirstFailure(results);
}

Task<Status> Sweeper::CloseIfEnded(TransactionRef transaction, std::vector<LogId> logs, bool overdue) {
  const OpContext context = background_.Step();
  LS_CO_ASSIGN(const TransactionOutcome outcome, co_await store_.Resolve(context, transaction, false, overdue));
  if (outcome == TransactionOutcome::kNone) co_return OkStatus();
  std::vector<Task<Status>> closes;
  closes.reserve(logs.size());
  for (const LogId log : logs) {
    closes.push_back(ledgers_.Close(context, log, transaction, outcome == TransactionOutcome::kCommit));
  }
  const std::vector<Status> results = co_await WhenAll(gateway_.runtime, std::move(closes));
  co_return FirstFailure(results);
}

}  // namespace lakestream::server::txn
