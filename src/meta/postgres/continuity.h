#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "meta/postgres/call.h"
#include "meta/postgres/session_keeper.h"
#include "meta/postgres/witness.h"
#include "runtime/runtime.h"

namespace lakestream::postgres {

/// This process as a writer: it counts its commits, publishes the count as a witness, and decides from all witnesses
/// whether the server still has every commit (docs/adr/0037). Thread safety: any thread, except where noted.
class Continuity {
 public:
  /// `on_due` asks for a call of Resume although nothing is to be written. It is called with no lock held.
  Continuity(Runtime& runtime, const PostgresOptions& options, std::int64_t generation, SessionKeeper& keeper,
             std::function<void()> on_due);

  /// Until this is called, the process writes without a witness. Call it at most once.
  void Attach(std::unique_ptr<WitnessStore> store);

  // Only the two threads that write call these five, and Resume never runs beside a write.

  /// Whether Resume must precede the next write.
  bool Due() const;
  /// Settles the last writes, calls `on_settled`, and then checks the server. Blocks, for several seconds after a
  /// restart or a promotion. ok also if the result is a refusal.
  Status Resume(Connection& connection, const std::function<void()>& on_settled);
  /// Not ok if the server may have lost commits. Only coordination records may then be written.
  Status refusal() const;
  WriteFence Fence() const;
  void Wrote(const Result<std::int64_t>& commits, bool staged);

  // The keeper calls these three.

  WriterPosition position() const;
  /// Returns true if this writer can testify to what it has observed.
  bool Observe(const Observation& observation);
  void NoteShutdown();

  /// Keeps the witnesses current until Interrupt is called. Blocks.
  void Tend();
  void Interrupt();
  /// Ends the writer's session. Blocks briefly. Requires: all threads have stopped.
  void Leave(Connection& connection) const;
  /// Publishes the final count. Requires: all threads have stopped.
  Task<void> Close(OpContext context);

 private:
  enum class Purpose : std::uint8_t { kRegister, kUpdate, kClose };

  /// One call of the procedure `resume`.
  Status Compare(Connection& connection, const Testimony& testimony, bool accept);
  void NoteReply(const Rows& reply, const Testimony& testimony, std::uint64_t sightings, BootTime requested);
  /// Returns false if the WAL root did not respond.
  bool Register();
  Status Review(Connection& connection, Testimony testimony);
  void Conclude(Evidence evidence);

  Status PublishAndWait(Purpose purpose);
  Task<Status> Publish(OpContext context, Purpose purpose);
  Testimony ListWitnesses();
  void TendOnce();
  OpContext StoreContext() const;
  /// Returns false if interrupted.
  bool Pause(Duration time);

  Runtime& runtime_;
  const bool synchronous_failover_;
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
  bool due_ LS_GUARDED_BY(mutex_) = true;

  // What the server has confirmed.
  std::int64_t server_ LS_GUARDED_BY(mutex_) = 0;
  Standing standing_ LS_GUARDED_BY(mutex_) = Standing::kAccepted;
  std::int64_t turn_ LS_GUARDED_BY(mutex_) = 0;
  std::int64_t staged_turn_ LS_GUARDED_BY(mutex_) = 0;
  std::int64_t commits_ LS_GUARDED_BY(mutex_) = 0;
  std::int64_t staged_commits_ LS_GUARDED_BY(mutex_) = 0;
  std::int64_t stamp_ LS_GUARDED_BY(mutex_) = 0;
  std::int64_t roster_ LS_GUARDED_BY(mutex_) = 0;
  std::int64_t highest_turn_sent_ LS_GUARDED_BY(mutex_) = 0;

  // What this writer knows about writers without a witness.
  Witness::Sighting sighting_ LS_GUARDED_BY(mutex_) = Witness::Sighting::kUnknown;
  std::uint64_t sightings_ LS_GUARDED_BY(mutex_) = 0;
  bool sighted_ LS_GUARDED_BY(mutex_) = false;  ///< and no counted commit has followed their last one
  bool counted_here_ LS_GUARDED_BY(mutex_) = false;
  bool saw_shutdown_ LS_GUARDED_BY(mutex_) = false;

  // The review of this server.
  bool registered_ LS_GUARDED_BY(mutex_) = false;
  bool witnessed_ LS_GUARDED_BY(mutex_) = false;
  bool reviewed_ LS_GUARDED_BY(mutex_) = false;
  MonotonicTime server_since_ LS_GUARDED_BY(mutex_);
  Status refusal_ LS_GUARDED_BY(mutex_);
  bool refusal_logged_ LS_GUARDED_BY(mutex_) = false;

  // The witnesses.
  std::int64_t serial_ LS_GUARDED_BY(mutex_) = 0;
  std::int64_t published_commits_ LS_GUARDED_BY(mutex_) = 0;  ///< of both kinds
  std::vector<std::string> own_names_ LS_GUARDED_BY(mutex_);
  std::vector<std::string> retirable_ LS_GUARDED_BY(mutex_);  ///< others' names that the next witness supersedes
  std::optional<Testimony> unexamined_ LS_GUARDED_BY(mutex_);
  bool relist_ LS_GUARDED_BY(mutex_) = false;
  MonotonicTime last_publication_ LS_GUARDED_BY(mutex_);
  MonotonicTime last_listing_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::postgres
