#include "meta/postgres/continuity.h"

#include <limits>
#include <string>
#include <utility>
#include <vector>

#include "base/logging.h"
#include "base/try.h"
#include "runtime/wait.h"

namespace lakestream::postgres {
namespace {

/// As in the procedure `resume`.
constexpr Duration kWriterSessionTimeout = std::chrono::seconds(6);
constexpr Duration kWitnessStoreTimeout = std::chrono::seconds(3);
constexpr Duration kLeaveTimeout = std::chrono::seconds(1);
constexpr Duration kMaintenanceInterval = std::chrono::seconds(1);
constexpr Duration kUpgradeInterval = std::chrono::seconds(10);
constexpr Duration kReviewPoll = std::chrono::milliseconds(200);

ResumeReply ReplyOf(const Rows& row) {
  ResumeReply reply;
  reply.server = row.Int(0, 0);
  reply.state = static_cast<ServerState>(row.Int(0, 1));
  reply.commits = row.Int(0, 2);
  reply.stamp = row.Int(0, 3);
  reply.revived = row.Int(0, 4) != 0;
  reply.unwitnessed = row.Int(0, 5) > 0;
  for (std::size_t i = 0; i < row.Bytes(0, 6).size() / 8; ++i) reply.gone.insert(Int64At(row.Bytes(0, 6), i));
  return reply;
}

}  // namespace

Continuity::Continuity(Runtime& runtime, const PostgresOptions& options, std::int64_t generation, SessionKeeper& keeper,
                       std::function<void()> on_due)
    : runtime_(runtime),
      generation_(generation),
      id_(-1 - static_cast<std::int64_t>(runtime.random.Below(std::numeric_limits<std::int64_t>::max()))),
      keeper_(keeper),
      on_due_(std::move(on_due)),
      machine_(id_, options.synchronous_failover) {}

void Continuity::Attach(std::unique_ptr<WitnessStore> store) {
  MutexLock lock(mutex_);
  store_ = std::move(store);
  const bool due = machine_.OnAttached();
  lock.unlock();
  if (due) on_due_();
}

bool Continuity::Due() const {
  const MutexLock lock(mutex_);
  return machine_.Due(Alive());
}

Status Continuity::refusal() const {
  const MutexLock lock(mutex_);
  return machine_.refusal();
}

WriteFence Continuity::Fence() const {
  const MutexLock lock(mutex_);
  return {generation_, machine_.position(), machine_.witnessed(), !machine_.refusal().ok(), {}, has_lock_table_};
}

void Continuity::Wrote(const Result<std::int64_t>& commits, bool staged) {
  const MutexLock lock(mutex_);
  machine_.OnWrite(commits, staged);
}

Status Continuity::Upgrade(Connection& connection) {
  const Result<bool> upgraded = UpgradeSchema(connection);
  const MutexLock lock(mutex_);
  has_lock_table_ = upgraded.ok() && *upgraded;
  next_upgrade_ = has_lock_table_ ? MonotonicTime::max() : runtime_.Now() + kUpgradeInterval;
  return upgraded.status();
}

void Continuity::RetryUpgrade(Connection& connection) {
  MutexLock lock(mutex_);
  if (runtime_.Now() < next_upgrade_) return;
  lock.unlock();
  (void)Upgrade(connection);
}

Status Continuity::Resume(Connection& connection, const std::function<void()>& on_settled) {
  {
    const MutexLock lock(mutex_);
    machine_.BeginResume();
  }
  const Status upgraded = Upgrade(connection);
  Result<ResumeAction> next = upgraded.ok() ? Compare(connection) : upgraded;
  if (next.ok()) on_settled();
  while (next.ok() && next->kind != ResumeAction::Kind::kDone) next = Perform(connection, next->kind);
  if (next.ok()) connection.NoteAcceptance();
  const MutexLock lock(mutex_);
  if (!next.ok()) machine_.OnResumeFailed();
  return next.status();
}

Result<ResumeAction> Continuity::Perform(Connection& connection, ResumeAction::Kind action) {
  using enum ResumeAction::Kind;
  if (action == kCompare) return Compare(connection);
  if (action == kRestart) return Unavailable("PostgreSQL changed again while its commits were being checked");
  if (action == kRegister) {
    const Status published = PublishAndWait(Purpose::kRegister);
    if (!published.ok())
      LogMessage(LogLevel::kInfo, "writing to PostgreSQL without a witness in the WAL root", published);
    const MutexLock lock(mutex_);
    return machine_.OnRegistered(published, runtime_.Now());
  }
  if (action == kPoll && !Pause(kReviewPoll)) return Unavailable("the metadata store has stopped");
  WitnessListing listing = ListWitnesses();
  const MutexLock lock(mutex_);
  return machine_.OnListed(std::move(listing), runtime_.Now());
}

Result<ResumeAction> Continuity::Compare(Connection& connection) {
  Parameters parameters;
  {
    const MutexLock lock(mutex_);
    const ResumeRequest request = machine_.NextRequest(Alive());
    parameters.Int(generation_).Int(request.turn).Int(request.witnessed ? 1 : 0).Int(request.accept_server);
    parameters.Ints(request.writers).Ints(request.commits).Ints(request.stamps);
  }
  const BootTime requested = runtime_.clock.Boot();
  LS_ASSIGN(const Rows reply,
            connection.Run("call @.resume($1, $2, $3, $4, $5, $6, $7, null, null, null, null, null, null, null)",
                           parameters));
  const MutexLock lock(mutex_);
  const ResumeAction next = machine_.OnReply(ReplyOf(reply), Alive(), runtime_.Now());
  if (next.new_session) {
    keeper_.Lose(id_);
    session_ = std::make_shared<SessionState>(runtime_.clock, id_, kWriterSessionTimeout, requested);
    keeper_.Add(session_);
  } else {
    session_->Renewed(requested);
  }
  // Work under a lease must stop, and the server may assign the IDs of these sessions again.
  for (const std::shared_ptr<SessionState>& session : keeper_.Alive()) {
    if (next.end_sessions && session != session_) session->Lose();
  }
  return next;
}

WriterPosition Continuity::position() const {
  const MutexLock lock(mutex_);
  return machine_.position();
}

bool Continuity::HasWitness() const {
  const MutexLock lock(mutex_);
  return machine_.vouches();
}

bool Continuity::Observe(const Observation& observation) {
  MutexLock lock(mutex_);
  const bool due = machine_.OnObservation(observation, Alive());
  const bool vouches = machine_.vouches();
  lock.unlock();
  if (due) on_due_();
  return vouches;
}

void Continuity::NoteShutdown() {
  const MutexLock lock(mutex_);
  machine_.OnShutdownNotice(Alive());
}

OpContext Continuity::StoreContext() const {
  return OpContext().WithDeadline(runtime_.Now() + kWitnessStoreTimeout).WithCancel(stop_.get_token());
}

Status Continuity::PublishAndWait(Purpose purpose) {
  const MutexLock turn(publishing_);
  return Wait(Publish(StoreContext(), purpose));
}

Task<Status> Continuity::Publish(OpContext context, Purpose purpose) {
  ContinuityMachine::Publication publication;
  std::shared_ptr<WitnessStore> store;
  {
    const MutexLock lock(mutex_);
    publication = machine_.BeginPublication(purpose, runtime_.Now());
    store = store_;
  }
  Status added;
  if (publication.needed) added = co_await store->Add(context, WitnessName(publication.witness));
  Status removed;
  if (added.ok()) {
    {
      const MutexLock lock(mutex_);
      machine_.OnAdded(publication);
    }
    if (!publication.obsolete.empty()) removed = co_await store->Remove(context, std::move(publication.obsolete));
  }
  const MutexLock lock(mutex_);
  if (!added.ok() || !removed.ok()) machine_.OnStoreFailed();
  co_return added;
}

WitnessListing Continuity::ListWitnesses() {
  std::shared_ptr<WitnessStore> store;
  {
    const MutexLock lock(mutex_);
    store = store_;
    machine_.BeginListing(runtime_.Now());
  }
  if (!store) return {};
  const Result<std::vector<std::string>> names = Wait(store->List(StoreContext()));
  if (names.ok()) return ReadWitnessListing(*names);
  const MutexLock lock(mutex_);
  machine_.OnStoreFailed();
  return {};
}

void Continuity::MaintainWitnesses() {
  while (Pause(kMaintenanceInterval)) MaintainOnce();
}

void Continuity::MaintainOnce() {
  MutexLock lock(mutex_);
  const Status refusal = machine_.refusal();
  const bool changed = std::exchange(refusal_logged_, !refusal.ok()) == refusal.ok();
  const ContinuityMachine::Maintenance planned = machine_.PlanMaintenance(runtime_.Now());
  lock.unlock();
  if (changed && refusal.ok())
    LogMessage(LogLevel::kWarning, "PostgreSQL has every commit after all; writing continues");
  if (changed && !refusal.ok()) LogMessage(LogLevel::kError, "records are not being stored", refusal);
  const bool published = planned.publish && PublishAndWait(Purpose::kUpdate).ok();
  WitnessListing listing = planned.list ? ListWitnesses() : WitnessListing();
  lock.lock();
  const bool due = machine_.OnMaintained(planned, published, std::move(listing));
  lock.unlock();
  if (due) on_due_();
}

bool Continuity::Pause(Duration time) {
  MutexLock lock(mutex_);
  return !interrupted_.wait_for(lock.native(), time, [this] { return stop_.stop_requested(); });
}

void Continuity::Interrupt() {
  stop_.request_stop();
  const MutexLock lock(mutex_);
  interrupted_.notify_all();
}

void Continuity::Leave(Connection& connection) const {
  if (position().server == 0 || !connection.is_open()) return;
  connection.set_timeout(kLeaveTimeout);
  (void)connection.Run("select @.leave($1)", Parameters().Int(id_));
}

Task<void> Continuity::Close(OpContext context) {
  {
    const MutexLock lock(mutex_);
    if (!machine_.OnClosing()) co_return;
  }
  const Status closed = co_await Publish(context.WithDeadline(runtime_.Now() + kWitnessStoreTimeout), Purpose::kClose);
  if (!closed.ok()) LogMessage(LogLevel::kInfo, "the final count of PostgreSQL commits was not published", closed);
}

}  // namespace lakestream::postgres
