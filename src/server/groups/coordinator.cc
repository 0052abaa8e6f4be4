#include "server/groups/coordinator.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "base/logging.h"
#include "base/parse_number.h"
#include "base/try.h"
#include "format/mirror_permit.h"
#include "runtime/backoff.h"
#include "server/cluster/membership.h"

namespace lakestream::server::groups {
namespace {

constexpr Duration kReviewInterval = std::chrono::seconds(1);
constexpr Duration kRequestedPoll = std::chrono::milliseconds(50);
constexpr Duration kTakeoverWait = std::chrono::seconds(2);
constexpr Duration kClaimDoubt = std::chrono::minutes(1);
constexpr Backoff kClaimBackoff{std::chrono::milliseconds(20), std::chrono::milliseconds(250)};
constexpr Duration kRefillRetry = std::chrono::minutes(1);

// Several refills fit into the retention time, so that one may fail or be slow.
Duration RefillInterval(const Topic& topic) {
  constexpr std::int64_t kDayMs = 86'400'000;
  std::int64_t retention_ms = -1;
  if (const auto own = topic.stream.properties.find("retention.ms"); own != topic.stream.properties.end()) {
    retention_ms = LeadingNumber(own->second, retention_ms);
  }
  return std::chrono::milliseconds((retention_ms < 0 ? kDayMs : std::min(retention_ms, kDayMs)) / 4);
}

Task<ErrorCode> CheckMirrorPermit(GatewayContext& gateway, const RequestContext& request) {
  const OpContext op = request.op().WithDeadline(gateway.runtime.Now() + kStoreTimeout);
  const Result<ReadAnswer> permit =
      co_await gateway.metadata.Get(op, Partition::Named(kMirrorPartition), MirrorPermitKey(request.client_id()));
  if (!permit.ok()) co_return ErrorCode::kCoordinatorNotAvailable;
  co_return permit->has_value() ? ErrorCode::kNone : ErrorCode::kFencedInstanceId;
}

}  // namespace

std::string UserOf(const RequestContext& context) {
  const ClientSession& session = context.session();
  return session.principal == "User:ANONYMOUS" ? session.principal + "@" + session.host : session.principal;
}

Coordinator::Coordinator(GatewayContext& gateway, TopicsService& topics, Transactions& transactions,
                         Partitions& partitions, const GroupConfig& config)
    : gateway_(gateway),
      partitions_(partitions),
      configs_(topics.group_configs()),
      shared_{gateway.runtime,
              topics.cache(),
              transactions,
              gateway.limits.Add("pending_offsets", nullptr),
              GroupStore(gateway.runtime, gateway.metadata),
              config,
              OffsetsTopic(gateway, topics.cache()),
              GroupMemory(gateway.limits, config.memory_bytes, config.max_active_groups)},
      work_(gateway.runtime) {
  for (int slot = 0; slot < kSlots; ++slot) slots_.emplace_back(gateway.runtime.executor);
  gateway.membership.OnChange([this] { ReviewAll(); });
}

void Coordinator::Start() {
  Runtime& runtime = gateway_.runtime;
  const OpContext context = work_.context();
  // Nothing reports that a session was lost.
  work_.Spawn(Repeat(runtime, context, Duration::zero(), [this](OpContext) -> Task<Duration> {
    ReviewAll();
    co_return kReviewInterval;
  }));
  work_.Spawn(Repeat(runtime, context, Duration::zero(), std::bind_front(&Coordinator::ReadRequests, this)));
  work_.Spawn(RepeatEvery(runtime, context, kReviewInterval, std::bind_front(&Coordinator::RefillOffsetsTopic, this)));
}

Task<void> Coordinator::Close() {
  work_.Cancel();
  ReviewAll();
  co_await work_.Stop();
  co_await shared_.offsets_topic.Close();
}

// The claim excludes the deleting process in any case, so a failed read counts as no request.
Task<Duration> Coordinator::ReadRequests(OpContext context) {
  const OpContext call = context.WithDeadline(gateway_.runtime.Now() + kStoreTimeout);
  const Result<SlotSet> read = co_await RequestedSlots(gateway_.metadata, call);
  const SlotSet requested = read.ok() ? *read : SlotSet();
  bool changed = false;
  {
    const MutexLock lock(mutex_);
    changed = std::exchange(requested_, requested) != requested;
  }
  if (changed) ReviewAll();
  co_return requested.any() ? kRequestedPoll : kReviewInterval;
}

// A slot is also refilled after a takeover, because its last owner may have crashed before it copied a commit.
Task<void> Coordinator::RefillOffsetsTopic(OpContext context) {
  Runtime& runtime = gateway_.runtime;
  const TopicPtr topic = shared_.topics.Find(kOffsetsTopic);
  for (int index = 0; topic != nullptr && index < kSlots && !work_.stopping(); ++index) {
    std::shared_ptr<GroupSlot> slot;
    {
      const MutexLock lock(mutex_);
      slot = StateOf(index).serving;
    }
    Refill& last = refills_[static_cast<std::size_t>(index)];
    if (shared_.offsets_topic.TakeDropped(index)) last.failed = true;
    const Duration interval = std::min(RefillInterval(*topic), last.failed ? kRefillRetry : Duration::max());
    const bool current = last.slot.lock() == slot && last.topic == topic->id && runtime.Now() < last.began + interval;
    if (slot == nullptr || current) continue;
    last = {slot, topic->id, runtime.Now()};
    const Status copied = co_await slot->CopyOffsets(context);
    last.failed = !copied.ok();
  }
}

void Coordinator::ReviewAll() {
  const MutexLock lock(mutex_);
  for (int index = 0; index < kSlots; ++index) {
    SlotState& state = StateOf(index);
    if (!state.in_transition && gateway_.runtime.Now() < state.claim_in_doubt_until) state.may_hold_claim = true;
    Review(index);
  }
}

void Coordinator::SetBorrowed(int slot, bool borrowed) {
  const MutexLock lock(mutex_);
  StateOf(slot).borrowed = borrowed;
  Review(slot);
}

bool Coordinator::Settled(const SlotState& state) {
  return state.wanted ? state.serving && state.serving->alive() : !state.serving && !state.may_hold_claim;
}

void Coordinator::Review(int index) {
  SlotState& state = StateOf(index);
  const std::shared_ptr<const ClusterView> view = gateway_.membership.view();
  const bool placed = view->IsSelf(view->CoordinatorOf(index)) && !requested_.test(static_cast<std::size_t>(index));
  state.wanted = !work_.stopping() && (placed || state.borrowed);
  if (!state.wanted) state.changed.Set();
  if (!state.in_transition && !Settled(state)) state.in_transition = work_.Spawn(Transition(index));
}

Task<void> Coordinator::Transition(int index) {
  for (int failures = 0;;) {
    std::shared_ptr<GroupSlot> old;
    bool acquire = false;
    {
      const MutexLock lock(mutex_);
      SlotState& state = StateOf(index);
      if (Settled(state)) {
        state.in_transition = false;
        co_return;
      }
      old = std::exchange(state.serving, nullptr);
      acquire = state.wanted;
    }
    if (old) {
      // The claim is released only after the last write has been acknowledged.
      co_await old->Close();
      continue;
    }
    const Status status = co_await Reclaim(index, acquire);
    if (status.ok()) continue;
    // The end of the session removes the claim in any case.
    if (work_.stopping()) co_return;
    if (status.code() != StatusCode::kAlreadyExists && failures % 100 == 10) {
      LogMessage(LogLevel::kWarning, "cannot claim or release consumer groups", status.With("slot", index));
    }
    (void)co_await kClaimBackoff.Sleep(gateway_.runtime, OpContext(), failures);
    ++failures;
  }
}

Task<Status> Coordinator::Reclaim(int index, bool acquire) {
  MetadataStore& metadata = gateway_.metadata;
  const OpContext context = OpContext().WithDeadline(gateway_.runtime.Now() + kStoreTimeout);
  const Partition partition = SlotPartition(index);
  const std::string key = ClaimKey(index);
  // A claim of an earlier session counts as another gateway's: it ends with that session.
  LS_CO_ASSIGN(const std::shared_ptr<MetadataSession> session,
               co_await gateway_.membership.Session(context, partition));
  LS_CO_ASSIGN(const ReadAnswer claim, co_await metadata.Get(context, partition, key));
  const bool ours = claim && claim->session == session->id();
  if (ours) {
    // Never reused, since an earlier attempt to delete it may still take effect.
    WriteGuard guard;
    guard.delete_version = claim->version;
    LS_CO_TRY(co_await metadata.Delete(context, partition, key, guard));
  }
  {
    const MutexLock lock(mutex_);
    StateOf(index).may_hold_claim = false;
  }
  if (!acquire) co_return OkStatus();
  if (claim && !ours) co_return AlreadyExists("another gateway coordinates these groups");

  Buffer value("{\"version\":1,\"node_id\":" + std::to_string(gateway_.membership.view()->self_id) + "}");
  const Result<WriteAnswer> created =
      co_await metadata.CreateEphemeral(context, partition, key, std::move(value), session);
  // The previous coordinator may have stored offsets for a topic that this gateway has not heard of. They would be
  // reported as missing, and expire as those of a deleted topic.
  if (created.ok()) (void)co_await topics().Rescan(context);
  const MutexLock lock(mutex_);
  SlotState& state = StateOf(index);
  state.may_hold_claim = true;
  if (created.status().code() == StatusCode::kIndeterminate) {
    state.claim_in_doubt_until = gateway_.runtime.Now() + kClaimDoubt;
  }
  LS_CO_TRY(created.status());
  state.serving = std::make_shared<GroupSlot>(shared_, index, session, created->version);
  state.serving->Start();
  state.changed.Set();
  co_return OkStatus();
}

Task<ErrorCode> Coordinator::FindSlot(OpContext context, int index, std::shared_ptr<GroupSlot>& slot) {
  const OpContext takeover = context.WithDeadline(gateway_.runtime.Now() + kTakeoverWait);
  while (true) {
    Signal::Ticket changed;
    {
      const MutexLock lock(mutex_);
      SlotState& state = StateOf(index);
      slot = state.serving;
      if (slot) co_return ErrorCode::kNone;
      Review(index);
      if (state.wanted) changed = state.changed.Next();
    }
    if (!changed) {
      // The client may have a newer view than this gateway.
      gateway_.membership.RequestRefresh();
      co_return ErrorCode::kNotCoordinator;
    }
    const Status waited = co_await changed.WaitFor(takeover);
    if (!waited.ok()) co_return ErrorCode::kCoordinatorLoadInProgress;
  }
}

Task<Status> Coordinator::VisitOffsets(OpContext context, int slot, const OffsetsCache::Visitor& visit) {
  std::shared_ptr<GroupSlot> serving;
  {
    const MutexLock lock(mutex_);
    serving = StateOf(slot).serving;
  }
  if (serving && serving->serving()) co_return co_await serving->stored_offsets().Visit(context, visit);
  OffsetsCache once(shared_, slot);
  co_return co_await once.Visit(context, visit);
}

Task<Outcome> Coordinator::Execute(const RequestContext& request, std::string group_id, GroupOperation operation) {
  operation.user = UserOf(request);
  GroupKey key = GroupKey::Of(group_id);
  std::shared_ptr<GroupSlot> slot;
  const ErrorCode error = co_await FindSlot(request.op(), key.slot, slot);
  if (error != ErrorCode::kNone) co_return error;
  if (operation.uses_offsets) {
    const Status settled = co_await slot->pending().Settle(request.op(), key, operation.unstable);
    if (!settled.ok() && !operation.accepts_damaged) co_return ErrorCode::kCoordinatorNotAvailable;
  }
  std::optional<AsyncMutex::Lock> turn;
  if (request.client_id().starts_with(kPermitClientPrefix)) {
    Result<AsyncMutex::Lock> granted = co_await slot->mirror_turn().Acquire(request.op());
    if (!granted.ok()) co_return ErrorCode::kNotCoordinator;
    turn.emplace(*std::move(granted));
    const ErrorCode refusal = co_await CheckMirrorPermit(gateway_, request);
    if (refusal != ErrorCode::kNone) co_return refusal;
  }
  co_return co_await slot->Execute(request.op(), std::move(key), std::move(group_id), std::move(operation));
}

Task<ErrorCode> Coordinator::CommitInTransaction(const RequestContext& request, TransactionalCommit commit) {
  commit.user = UserOf(request);
  GroupKey key = GroupKey::Of(commit.group_id);
  std::shared_ptr<GroupSlot> slot;
  const ErrorCode error = co_await FindSlot(request.op(), key.slot, slot);
  if (error != ErrorCode::kNone) co_return error;
  co_return co_await slot->pending().Commit(request.op(), std::move(key), std::move(commit));
}

Task<ErrorCode> Coordinator::DiscardPendingOffsets(const RequestContext& request, std::string group_id) {
  GroupKey key = GroupKey::Of(group_id);
  std::shared_ptr<GroupSlot> slot;
  const ErrorCode error = co_await FindSlot(request.op(), key.slot, slot);
  if (error != ErrorCode::kNone) co_return error;
  const Status discarded = co_await slot->pending().Discard(request.op(), std::move(key));
  co_return discarded.ok() ? ErrorCode::kNone : ErrorCode::kCoordinatorNotAvailable;
}

Task<ErrorCode> Coordinator::Run(const RequestContext& request, std::string group_id, GroupOperation operation) {
  const Outcome outcome = co_await Execute(request, std::move(group_id), std::move(operation));
  co_return std::get<ErrorCode>(outcome);
}

Task<GroupRulesPtr> Coordinator::RulesOf(const RequestContext& request, std::string group_id) {
  const OpContext brief = request.op().WithDeadline(gateway_.runtime.Now() + kReviewInterval);
  const Result<GroupRulesPtr> rules = co_await configs_.Rules(brief, std::move(group_id));
  co_return rules.ok() ? *rules : configs_.defaults();
}

int Coordinator::OwnedSlots() const {
  const MutexLock lock(mutex_);
  return static_cast<int>(std::ranges::count_if(slots_, [](const SlotState& s) { return s.serving != nullptr; }));
}

}  // namespace lakestream::server::groups
