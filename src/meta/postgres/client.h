#pragma once

#include <array>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <thread>
#include <vector>

#include "base/mutex.h"
#include "meta/postgres/call.h"
#include "meta/postgres/continuity.h"
#include "meta/postgres/server_watch.h"
#include "meta/postgres/session_keeper.h"
#include "meta/postgres/vacuum.h"
#include "runtime/posix/posix.h"
#include "runtime/runtime.h"

namespace lakestream::postgres {

/// Runs calls on connections that each have a thread: one writes, two to four read, one keeps sessions (docs/adr/0037).
/// With staging, another sends the puts that carry a staged record, and one vacuums.
///
/// When the outcome of a write becomes unknown, no later call is sent on any of them until the writer has resumed. That
/// waits for running statements, refuses late ones, and proves that whatever is visible has been replicated.
/// Thread safety: any thread.
class Client {
 public:
  /// `writer` is open, and `stop` is the descriptor that it watches.
  Client(Runtime& runtime, const PostgresOptions& options, const OpenedSchema& schema, UniqueFd stop,
         std::unique_ptr<Connection> writer);
  ~Client();

  /// Returns when the call is done or the context has ended. The call's results may be read only after ok.
  Task<Status> Execute(OpContext context, std::shared_ptr<Call> call);
  /// Fails all calls and joins the threads. Blocks.
  void Stop();

  Hints& hints() { return hints_; }
  SessionKeeper& keeper() { return keeper_; }
  Continuity& continuity() { return continuity_; }
  ServerWatch& watch() { return watch_; }
  Vacuum& vacuum() { return vacuum_; }

 private:
  using Queue = std::deque<std::shared_ptr<Call>>;
  enum class Role : std::uint8_t { kReader, kWriter, kStager };

  /// The calls for the connections of one role.
  struct Lane {
    Queue queue;
    bool in_doubt = false;  ///< about one of its writes
  };

  void Serve(Role role, Connection& connection);
  /// Makes the connection ready to send. A failure says nothing about any call.
  Status Prepare(Role role, Connection& connection);
  void Read(Connection& connection);
  Status LookUp(Connection& connection, const Batch& batch, const std::function<bool()>& unwanted);
  void EndSessions(Connection& connection);
  void SendWrites(Role role, Connection& connection);
  /// Runs `work` while no staged put is in flight.
  Status WithoutStager(const std::function<Status()>& work);
  /// Gives each write that must not be sent its error, and returns the others.
  std::vector<Write*> Admit(const Batch& batch) const;
  void Settled();
  /// Queues a call without arguments that nobody waits for, unless one is queued.
  void Schedule(Call::Kind kind);
  void ScheduleLocked(Call::Kind kind) LS_REQUIRES(mutex_);
  bool HasWork(Role role) LS_REQUIRES(mutex_);

  bool MayReadInBulk() const LS_REQUIRES(mutex_) { return bulk_reads_ < readers_ - 1; }
  bool InDoubt() LS_REQUIRES(mutex_) { return LaneOf(Role::kWriter).in_doubt || LaneOf(Role::kStager).in_doubt; }
  /// Wakes the threads that have calls, after a change that may let them send.
  void Wake() LS_REQUIRES(mutex_);
  void FailQueued(Role role, const Status& status) LS_REQUIRES(mutex_);

  Lane& LaneOf(Role role) LS_REQUIRES(mutex_) { return lanes_[static_cast<std::size_t>(role)]; }
  Queue& QueueOf(Role role) LS_REQUIRES(mutex_) { return LaneOf(role).queue; }
  std::condition_variable& WakeupOf(Role role) { return wakeups_[static_cast<std::size_t>(role)]; }
  /// Removes the first call, and those of its kind that fit in the same statement.
  static Batch Take(Queue& queue);
  static void Finish(const Batch& batch, const Status& status);

  Runtime& runtime_;
  const PostgresOptions options_;
  const int readers_;
  const UniqueFd stop_;
  const std::string sender_tag_;
  Hints hints_;
  SessionKeeper keeper_;
  Continuity continuity_;
  ServerWatch watch_;
  Vacuum vacuum_;
  std::vector<std::unique_ptr<Connection>> connections_;

  Mutex mutex_;
  std::array<std::condition_variable, 3> wakeups_;
  std::array<Lane, 3> lanes_ LS_GUARDED_BY(mutex_);
  int bulk_reads_ LS_GUARDED_BY(mutex_) = 0;  ///< in flight
  bool stopped_ LS_GUARDED_BY(mutex_) = false;
  bool stager_sending_ LS_GUARDED_BY(mutex_) = false;
  bool stager_held_ LS_GUARDED_BY(mutex_) = false;

  Mutex join_mutex_;
  std::vector<std::thread> threads_ LS_GUARDED_BY(join_mutex_);
};

}  // namespace lakestream::postgres
