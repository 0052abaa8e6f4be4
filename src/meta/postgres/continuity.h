#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>

#include "base/mutex.h"
#include "meta/postgres/call.h"
#include "meta/postgres/continuity_machine.h"
#include "meta/postgres/session_keeper.h"
#include "meta/postgres/witness.h"
#include "runtime/runtime.h"

namespace lakestream::postgres {

/// This process as a writer: it counts its commits, publishes the count as a witness, and learns from all witnesses
/// whether the server still has every commit. ContinuityMachine decides, and this does its I/O.
/// Thread safety: any thread, except where noted.
class Continuity {
 public:
  /// `on_due` asks for a call of Resume although nothing is to be written. It is called with no lock held.
  Continuity(Runtime& runtime, const PostgresOptions& options, std::int64_t generation, SessionKeeper& keeper,
             std::function<void()> on_due);

  /// Until this is called, the process writes without a witness. Call it at most once.
  void Attach(std::unique_ptr<WitnessStore> store);

  // Only the two threads that write call these six, and Resume never runs beside a write.

  /// Whether Resume must precede the next write.
  bool Due() const;
  /// Settles the last writes, calls `on_settled`, and then checks the server. Blocks, for several seconds after a
  /// restart or a promotion. ok also if the result is a refusal.
  Status Resume(Connection& connection, const std::function<void()>& on_settled);
  /// Tries again, at long intervals, to give the schema its table of locks. Blocks briefly.
  void RetryUpgrade(Connection& connection);
  /// Not ok if the server may have lost commits. Only coordination records may then be written.
  Status refusal() const;
  WriteFence Fence() const;
  void Wrote(const Result<std::int64_t>& commits, bool staged);

  // The keeper calls these three.

  WriterPosition position() const;
  /// Returns true if this writer can vouch for what it has observed.
  bool Observe(const Observation& observation);
  void NoteShutdown();

  /// Whether this process has written, and can write to the WAL root.
  bool HasWitness() const;

  /// Keeps the witnesses current until Interrupt is called. Blocks.
  void MaintainWitnesses();
  void Interrupt();
  /// Ends the writer's session. Blocks briefly. Requires: all threads have stopped.
  void Leave(Connection& connection) const;
  /// Publishes the final count. Requires: all threads have stopped.
  Task<void> Close(OpContext context);

 private:
  using Purpose = ContinuityMachine::Purpose;

  Status Upgrade(Connection& connection);
  Result<ResumeAction> Perform(Connection& connection, ResumeAction::Kind action);
  /// One call of the procedure `resume`.
  Result<ResumeAction> Compare(Connection& connection);
  bool Alive() const LS_REQUIRES(mutex_) { return session_ && session_->ProvablyAlive(); }

  Status PublishAndWait(Purpose purpose);
  Task<Status> Publish(OpContext context, Purpose purpose);
  WitnessListing ListWitnesses();
  void MaintainOnce();
  OpContext StoreContext() const;
  /// Returns false if interrupted.
  bool Pause(Duration time);

  Runtime& runtime_;
  const std::int64_t generation_;
  const std::int64_t id_;
  SessionKeeper& keeper_;
  const std::function<void()> on_due_;
  std::stop_source stop_;

  Mutex publishing_;  ///< taken before mutex_
  mutable Mutex mutex_;
  std::condition_variable interrupted_;
  std::shared_ptr<WitnessStore> store_ LS_GUARDED_BY(mutex_);
  std::shared_ptr<SessionState> session_ LS_GUARDED_BY(mutex_);
  ContinuityMachine machine_ LS_GUARDED_BY(mutex_);
  bool has_lock_table_ LS_GUARDED_BY(mutex_) = false;
  MonotonicTime next_upgrade_ LS_GUARDED_BY(mutex_) = MonotonicTime::max();
  bool refusal_logged_ LS_GUARDED_BY(mutex_) = false;
};

}  // namespace lakestream::postgres
