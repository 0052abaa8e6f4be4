#include "meta/postgres/vacuum.h"

#include <algorithm>
#include <utility>

#include "base/failure_log.h"
#include "base/try.h"

namespace lakestream::postgres {
namespace {

constexpr int kDeletionsPerVacuum = 2;
constexpr Duration kVacuumTimeout = std::chrono::minutes(10);
/// While an old snapshot retains the rows, every vacuum reads the whole table in vain. So each is followed by a rest.
constexpr int kRestPerVacuumTime = 10;
constexpr Duration kMinVacuumRest = std::chrono::seconds(1);
constexpr Duration kMaxVacuumRest = std::chrono::minutes(1);

}  // namespace

std::string OldestSnapshot(Connection& connection, SnapshotAge wanted) {
  // A standby's feedback is the xmin of its WAL sender, which has no database. Other roles' times are hidden, and a
  // vacuum holds no other back.
  const Result<Rows> oldest = connection.Run(R"sql(
    select holder from (
      select greatest(age(backend_xmin), age(backend_xid)) age, xact_start began,
        format('backend %s of role %s, application "%s"', pid, usename, application_name) holder
      from pg_stat_activity
      where pid <> pg_backend_pid() and (datname = current_database() or datname is null or backend_xid is not null)
        and pid not in (select pid from pg_stat_progress_vacuum)
      union all select age(transaction), prepared, format('prepared transaction "%s"', gid) from pg_prepared_xacts
      union all select age(xmin), null, format('replication slot "%s"', slot_name) from pg_replication_slots) holders
    where age is not null and ($1 = 0 or age > 50000 or began < now() - interval '1 minute')
    order by age desc limit 1)sql",
                                             Parameters().Int(wanted == SnapshotAge::kOld ? 1 : 0));
  return oldest.ok() && oldest->size() > 0 ? std::string(oldest->Bytes(0, 0)) : std::string();
}

Vacuum::Vacuum(const PostgresOptions& options, const Clock& clock, int stop_fd)
    : clock_(clock), connection_(options, clock, stop_fd) {
  connection_.set_timeout(kVacuumTimeout);
}

void Vacuum::NoteDeletion() {
  const MutexLock lock(mutex_);
  if (++deletions_ == kDeletionsPerVacuum) changed_.notify_one();
}

void Vacuum::NoteFull() {
  const MutexLock lock(mutex_);
  if (!std::exchange(full_, true)) changed_.notify_one();
}

void Vacuum::Interrupt() {
  const MutexLock lock(mutex_);
  interrupted_ = true;
  changed_.notify_one();
}

void Vacuum::Run() {
  FailureLog failures("the staged records in PostgreSQL cannot be vacuumed", LogLevel::kInfo);
  FailureLog fullness("vacuum cannot free the table of staged records");
  MutexLock lock(mutex_);
  while (true) {
    while (!interrupted_ && !full_ && deletions_ < kDeletionsPerVacuum) changed_.wait(lock.native());
    if (interrupted_) break;
    deletions_ = 0;
    const bool truncate = std::exchange(full_, false);
    lock.unlock();
    const MonotonicTime began = clock_.Monotonic();
    const Status status = RunOnce(truncate);
    const Duration rest = std::clamp(kRestPerVacuumTime * (clock_.Monotonic() - began), kMinVacuumRest, kMaxVacuumRest);
    if (status.ok()) fullness.Note(truncate ? CheckRoom() : OkStatus());
    lock.lock();
    if (!interrupted_) failures.Note(status);
    changed_.wait_for(lock.native(), rest, [this] {
      mutex_.AssumeHeld();
      return interrupted_;
    });
  }
  connection_.Close();
}

Status Vacuum::CheckRoom() {
  const Result<Rows> full = connection_.Run("select from @.store where @.staged_bytes() > max_staged_bytes");
  if (!full.ok() || full->size() == 0) return OkStatus();
  return ResourceExhausted("an old snapshot may retain its rows").With("oldest_snapshot", OldestSnapshot(connection_));
}

Status Vacuum::RunOnce(bool truncate) {
  LS_TRY(connection_.Open());
  return connection_.RunScript(truncate ? "vacuum (skip_locked, truncate) @.staged" : "vacuum (skip_locked) @.staged");
}

}  // namespace lakestream::postgres
