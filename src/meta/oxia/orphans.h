#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "meta/oxia/client.h"

// An orphan is an ephemeral record that has outlived its session. A split leaves them behind, because it moves a record
// by its partition and the session's link to it by its key. See docs/adr/0031-orphaned-records.md.

namespace lakestream::oxia {

/// Finds the orphans that one call reads from one shard. It must not be kept for later calls, since a store that is
/// restored from a copy uses session IDs again.
class OrphanDetector {
 public:
  OrphanDetector(Client& client, ShardId shard) : client_(client), shard_(shard) {}

  /// Sets `orphaned` in the records. Returns false if it found that a session has ended; the caller must then read
  /// again, because the session may have ended only after the read.
  Task<Result<bool>> Mark(OpContext context, std::vector<Record*> records);

 private:
  /// Whether the shard refuses a write in each of these sessions.
  Task<Result<std::vector<bool>>> RefusesWrites(OpContext context, std::vector<std::int64_t> sessions);

  Client& client_;
  const ShardId shard_;
  std::map<std::int64_t, bool> ended_;  ///< of the sessions that were looked up
};

/// The key under which Oxia stores a session.
std::string SessionKey(std::int64_t session);

/// Deletes the records that are marked as orphaned, unless they have changed since.
Task<Status> RemoveOrphans(Client& client, OpContext context, ShardId shard, std::vector<Record*> records);

}  // namespace lakestream::oxia
