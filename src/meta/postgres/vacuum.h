#pragma once

#include <condition_variable>
#include <cstdint>
#include <string>

#include "base/mutex.h"
#include "meta/postgres/connection.h"

namespace lakestream::postgres {

enum class SnapshotAge : std::uint8_t {
  kAny,
  kOld,  ///< more than a minute, or more than 50,000 transactions
};

/// Names what holds the oldest snapshot: a backend, a prepared transaction or a replication slot. Empty if nothing
/// does.
std::string OldestSnapshot(Connection& connection, SnapshotAge wanted = SnapshotAge::kAny);

/// Vacuums the table of staged records, whose rows live for about a second, far shorter than autovacuum's interval. It
/// has a connection of its own, which is opened on first use. Thread safety: any thread, except Run.
class Vacuum {
 public:
  Vacuum(const PostgresOptions& options, const Clock& clock, int stop_fd);

  /// The records of a pack have been deleted.
  void NoteDeletion();
  /// The table was too large for another record, so it must also shrink.
  void NoteFull();

  /// Vacuums whenever that is due, until Interrupt is called. Blocks.
  void Run();
  void Interrupt();

 private:
  Status RunOnce(bool truncate);
  /// Fails while the table is too large for another record.
  Status CheckRoom();

  const Clock& clock_;
  Connection connection_;

  Mutex mutex_;
  std::condition_variable changed_;
  int deletions_ LS_GUARDED_BY(mutex_) = 0;
  bool full_ LS_GUARDED_BY(mutex_) = false;
  bool interrupted_ LS_GUARDED_BY(mutex_) = false;
};

}  // namespace lakestream::postgres
