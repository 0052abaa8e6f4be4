#include "meta/postgres/continuity.h"

#include <algorithm>
#include <limits>
#include <set>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "runtime/wait.h"

namespace lakestream::postgres {
namespace {

/// As in the procedure `resume`.
constexpr Duration kWriterSessionTimeout = std::chrono::seconds(6);
constexpr Duration kWitnessStoreTimeout = std::chrono::seconds(3);
constexpr Duration kLeaveTimeout = std::chrono::seconds(1);
constexpr Duration kTendInterval = std::chrono::seconds(1);
constexpr Duration kPublishInterval = std::chrono::seconds(10);
constexpr Duration kUnwitnessedRetryInterval = std::chrono::seconds(30);
constexpr Duration kListInterval = std::chrono::seconds(3);
constexpr Duration kReviewPoll = std::chrono::milliseconds(200);
/// How long silent writers get to report, if writing continues without them, and if it does not.
constexpr Duration kPatienceToAccept = std::chrono::seconds(3);
constexpr Duration kPatienceToRefuse = std::chrono::seconds(5);

bool IsUndecided(Standing standing) { return standing != Standing::kAccepted && standing != Standing::kLost; }

}  // namespace

Continuity::Continuity(Runtime& runtime, const PostgresOptions& options, std::int64_t generation, SessionKeeper& keeper,
                       std::function<void()> on_due)
    : runtime_(runtime),
      synchronous_failover_(options.synchronous_failover),
      generation_(generation),
      id_(-1 - static_cast<std::int64_t>(runtime.random.Below(std::numeric_limits<std::int64_t>::max()))),
      keeper_(keeper),
      on_due_(std::move(on_due)) {}

void Continuity::Attach(std::unique_ptr<WitnessStore> store) {
  MutexLock lock(mutex_);
  store_ = std::move(store);
  registered_ = false;
  // A new writer claims its witness in advance, so that others never see it without one.
  witnessed_ = server_ == 0;
  if (witnessed_) return;
  lock.unlock();
  on_due_();
}

bool Continuity::Due() const {
  const MutexLock lock(mutex_);
  return due_ || !registered_ || !reviewed_ || unexamined_ || !session_->ProvablyAlive();
}

Status Continuity::refusal() const {
  const MutexLock lock(mutex_);
  return refusal_;
}

WriteFence Continuity::Fence() const {
  const MutexLock lock(mutex_);
  return {generation_, {server_, id_, turn_, staged_turn_}, witnessed_, !refusal_.ok(), {}};
}

void Continuity::Wrote(const Result<std::int64_t>& commits, bool staged) {
  const MutexLock lock(mutex_);
  std::int64_t& turn = staged ? staged_turn_ : turn_;
  std::int64_t& count = staged ? staged_commits_ : commits_;
  highest_turn_sent_ = std::max(highest_turn_sent_, turn + 1);
  if (commits.ok()) {
    ++turn;
    count = std::max(count, *commits);
  } else {
    due_ = true;
  }
}

Status Continuity::Resume(Connection& connection, const std::function<void()>& on_settled) {
  MutexLock lock(mutex_);
  due_ = false;
  lock.unlock();
  Status status = UpgradeSchema(connection);
  if (status.ok()) status = Compare(connection, Testimony(), false);
  if (status.ok()) on_settled();

  lock.lock();
  const bool must_register = !registered_;
  const bool must_list = must_register || !reviewed_;
  std::optional<Testimony> testimony = std::exchange(unexamined_, std::nullopt);
  lock.unlock();
  if (status.ok() && must_list) testimony = !must_register || Register() ? ListWitnesses() : Testimony();
  if (status.ok() && testimony) status = Review(connection, *std::move(testimony));

  lock.lock();
  if (!status.ok()) due_ = relist_ = true;
  const bool decided = !IsUndecided(standing_);
  lock.unlock();
  if (status.ok() && decided) Conclude(Evidence::kComplete);
  return status;
}

Status Continuity::Compare(Connection& connection, const Testimony& testimony, bool accept) {
  MutexLock lock(mutex_);
  // Others delete the witness of a writer whose session has ended, and a lost response could hide that it had.
  if (!session_ || !session_->ProvablyAlive()) registered_ = false;
  std::vector<std::int64_t> writers = {id_, -id_};
  std::vector<std::int64_t> commits = {commits_, staged_commits_};
  std::vector<std::int64_t> stamps = {stamp_, stamp_};
  for (const Witness& witness : testimony.all) {
    writers.insert(writers.end(), {witness.writer, -witness.writer});
    commits.insert(commits.end(), {witness.commits, witness.staged_commits});
    stamps.insert(stamps.end(), {witness.stamp, witness.stamp});
  }
  Parameters parameters;
  parameters.Int(generation_).Int(++highest_turn_sent_).Int(witnessed_ ? 1 : 0).Int(accept ? server_ : 0);
  parameters.Ints(writers).Ints(commits).Ints(stamps);
  const std::uint64_t sightings = sightings_;
  lock.unlock();
  const BootTime requested = runtime_.clock.Boot();
  LS_ASSIGN(const Rows reply,
            connection.Run("call @.resume($1, $2, $3, $4, $5, $6, $7, null, null, null, null, null, null, null)",
                           parameters));
  NoteReply(reply, testimony, sightings, requested);
  return OkStatus();
}

void Continuity::NoteReply(const Rows& reply, const Testimony& testimony, std::uint64_t sightings, BootTime requested) {
  const MutexLock lock(mutex_);
  const bool moved = std::exchange(server_, reply.Int(0, 0)) != reply.Int(0, 0);
  if (moved) {
    using enum Witness::Sighting;
    sighting_ = sighted_ ? kSome : counted_here_ && saw_shutdown_ ? kNoneUntilShutdown : kUnknown;
    counted_here_ = false;
    server_since_ = runtime_.Now();
  }
  const bool lapsed = reply.Int(0, 4) != 0 || !session_ || !session_->ProvablyAlive();
  if (moved || lapsed) registered_ = reviewed_ = saw_shutdown_ = false;
  if (lapsed) {
    keeper_.Lose(id_);
    session_ = std::make_shared<SessionState>(runtime_.clock, id_, kWriterSessionTimeout, requested);
    keeper_.Add(session_);
  } else {
    session_->Renewed(requested);
  }
  turn_ = staged_turn_ = highest_turn_sent_;
  const Standing before = std::exchange(standing_, static_cast<Standing>(reply.Int(0, 1)));
  if (before != standing_) reviewed_ = false;
  if (reply.Int(0, 5) > 0) sighted_ = true;
  if (standing_ != Standing::kAccepted) return;

  // This commit is counted. Whatever server has it also has every commit of the writers that were gone before it.
  commits_ = std::max(commits_, reply.Int(0, 2));
  stamp_ = reply.Int(0, 3);
  counted_here_ = true;
  if (reply.Int(0, 5) == 0 && sightings == sightings_) sighted_ = false;
  if (testimony.all.empty()) return;
  std::set<std::int64_t> gone;
  for (std::size_t i = 0; i < reply.Bytes(0, 6).size() / 8; ++i) gone.insert(Int64At(reply.Bytes(0, 6), i));
  retirable_.clear();
  for (const Witness& witness : testimony.all) {
    if (gone.contains(witness.writer)) retirable_.push_back(WitnessName(witness));
  }
}

bool Continuity::Register() {
  MutexLock lock(mutex_);
  registered_ = true;
  if (!store_) return false;
  lock.unlock();
  const Status published = PublishAndWait(Purpose::kRegister);
  lock.lock();
  witnessed_ = published.ok();
  if (!witnessed_) LogMessage(LogLevel::kInfo, "writing to PostgreSQL without a witness in the WAL root", published);
  return witnessed_ || published.code() == StatusCode::kPermissionDenied;
}

Status Continuity::Review(Connection& connection, Testimony testimony) {
  while (true) {
    MutexLock lock(mutex_);
    Evidence evidence = Weigh(testimony, server_);
    if (evidence == Evidence::kComplete && sighted_) evidence = Evidence::kUnwitnessedWriter;
    const bool trusted =
        standing_ == Standing::kRestarted || (standing_ == Standing::kPromotedSynchronously && synchronous_failover_);
    const bool waiting = evidence == Evidence::kSilentWriter &&
                         runtime_.Now() < server_since_ + (trusted ? kPatienceToAccept : kPatienceToRefuse);
    lock.unlock();
    LS_TRY(Compare(connection, testimony, !waiting && (trusted || evidence == Evidence::kComplete)));
    lock.lock();
    if (!registered_) return Unavailable("PostgreSQL changed again while its commits were being checked");
    if (!waiting || !IsUndecided(standing_)) {
      reviewed_ = true;
      lock.unlock();
      Conclude(evidence);
      return OkStatus();
    }
    lock.unlock();
    if (!Pause(kReviewPoll)) return Unavailable("the metadata store has stopped");
    testimony = ListWitnesses();
  }
}

void Continuity::Conclude(Evidence evidence) {
  const MutexLock lock(mutex_);
  if (standing_ == Standing::kAccepted) {
    refusal_ = OkStatus();
    return;
  }
  // Work under a lease must stop, and the server may assign the IDs of these sessions again.
  for (const std::shared_ptr<SessionState>& session : keeper_.Alive()) {
    if (refusal_.ok() && session != session_) session->Lose();
  }
  refusal_ = HistoryChanged().With(
      "why", standing_ == Standing::kLost ? "commits are missing, or a dump was loaded" : Explain(evidence));
}

WriterPosition Continuity::position() const {
  const MutexLock lock(mutex_);
  return {server_, id_, turn_, staged_turn_};
}

bool Continuity::Observe(const Observation& observation) {
  MutexLock lock(mutex_);
  if (observation.reconnected && observation.standing) saw_shutdown_ = false;  // so only a backend was terminated
  if (observation.unwitnessed) {
    ++sightings_;
    sighted_ = true;
  }
  if (std::exchange(roster_, observation.roster) != observation.roster) relist_ = true;
  const bool may_clear = sighted_ && !observation.unwitnessed && standing_ == Standing::kAccepted;
  const bool due = observation.standing != standing_ || may_clear || !session_->ProvablyAlive();
  due_ = due_ || due;
  const bool testifies = registered_ && witnessed_;
  lock.unlock();
  if (due) on_due_();
  return testifies;
}

void Continuity::NoteShutdown() {
  const MutexLock lock(mutex_);
  // While the session lives, no writer without a witness can begin unnoticed.
  if (session_ && session_->ProvablyAlive() && witnessed_) saw_shutdown_ = true;
}

OpContext Continuity::StoreContext() const {
  return OpContext().WithDeadline(runtime_.Now() + kWitnessStoreTimeout).WithCancel(stop_.get_token());
}

Status Continuity::PublishAndWait(Purpose purpose) {
  const MutexLock turn(publishing_);
  return Wait(Publish(StoreContext(), purpose));
}

Task<Status> Continuity::Publish(OpContext context, Purpose purpose) {
  Witness witness;
  std::vector<std::string> obsolete;
  std::shared_ptr<WitnessStore> store;
  {
    const MutexLock lock(mutex_);
    witness = {id_, ++serial_, commits_, stamp_, server_, sighting_, staged_commits_};
    if (purpose == Purpose::kClose) {
      witness.server = 0;
      witness.sighting = sighted_ ? Witness::Sighting::kSome : Witness::Sighting::kUnknown;
    }
    obsolete = std::exchange(retirable_, {});
    store = store_;
    last_publication_ = runtime_.Now();
  }
  // A writer that was refused from the start has nothing to testify to, and nobody would delete its witness.
  const bool needed = purpose != Purpose::kClose || witness.commits > 0;
  Status added;
  if (needed) added = co_await store->Add(context, WitnessName(witness));
  Status removed;
  if (added.ok()) {
    {
      const MutexLock lock(mutex_);
      published_commits_ = witness.commits + witness.staged_commits;
      // A listing can miss both a new name and the one that it replaces, so the first name is kept.
      const auto replaced = own_names_.begin() + (purpose == Purpose::kUpdate && !own_names_.empty() ? 1 : 0);
      obsolete.insert(obsolete.end(), replaced, own_names_.end());
      own_names_.erase(replaced, own_names_.end());
      own_names_.push_back(WitnessName(witness));
    }
    if (!obsolete.empty()) removed = co_await store->Remove(context, std::move(obsolete));
  }
  const MutexLock lock(mutex_);
  if (!added.ok() || !removed.ok()) relist_ = true;
  co_return added;
}

Testimony Continuity::ListWitnesses() {
  MutexLock lock(mutex_);
  const std::shared_ptr<WitnessStore> store = store_;
  relist_ = false;
  last_listing_ = runtime_.Now();
  lock.unlock();
  if (!store) return {};
  const Result<std::vector<std::string>> names = Wait(store->List(StoreContext()));
  if (names.ok()) return ReadTestimony(*names);
  lock.lock();
  relist_ = true;
  return {};
}

void Continuity::Tend() {
  while (Pause(kTendInterval)) TendOnce();
}

void Continuity::TendOnce() {
  MutexLock lock(mutex_);
  if (std::exchange(refusal_logged_, !refusal_.ok()) == refusal_.ok()) {
    if (refusal_.ok()) LogMessage(LogLevel::kWarning, "PostgreSQL has every commit after all; writing continues");
    if (!refusal_.ok()) LogMessage(LogLevel::kError, "records are not being stored", refusal_);
  }
  if (!store_ || !registered_) return;
  const MonotonicTime now = runtime_.Now();
  const bool witnessed = witnessed_;
  const bool news = commits_ + staged_commits_ != published_commits_ || !retirable_.empty();
  const bool publishing = witnessed ? news && (!retirable_.empty() || now >= last_publication_ + kPublishInterval)
                                    : now >= last_publication_ + kUnwitnessedRetryInterval;
  const bool listing = reviewed_ && (relist_ || IsUndecided(standing_)) && now >= last_listing_ + kListInterval;
  lock.unlock();
  const bool regained = publishing && PublishAndWait(Purpose::kUpdate).ok() && !witnessed;
  Testimony testimony = listing ? ListWitnesses() : Testimony();
  if (!regained && testimony.all.empty()) return;
  lock.lock();
  if (regained) registered_ = false;
  unexamined_ = std::move(testimony);
  lock.unlock();
  on_due_();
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
    if (!store_ || std::exchange(server_, 0) == 0) co_return;
  }
  const Status closed = co_await Publish(context.WithDeadline(runtime_.Now() + kWitnessStoreTimeout), Purpose::kClose);
  if (!closed.ok()) LogMessage(LogLevel::kInfo, "the final count of PostgreSQL commits was not published", closed);
}

}  // namespace lakestream::postgres
