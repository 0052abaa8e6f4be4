#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "lakestream/status.h"
#include "meta/record_effect.h"

namespace lakestream {

/// Changes that are durable elsewhere.
struct LmdbUpdate {
  std::shared_ptr<const std::vector<RecordEffect>> changes;
  std::string position;  ///< opaque; stored with the changes
  std::int64_t next_version = 1;
  std::int64_t last_created_ms = 0;
};

/// Given the stored position, which is empty at first, returns what to apply. Runs with the write lock, and may block.
using LmdbStep = std::function<Result<std::optional<LmdbUpdate>>(std::string_view position)>;

/// Makes a store with one shard the unsynced working copy of records that are durable elsewhere. Sessions and ephemeral
/// records stay local. All calls but Cancel come from the writing thread, and may block.
class LmdbReplication {
 public:
  virtual ~LmdbReplication() = default;

  /// Before the write lock is taken. Writes that arrive meanwhile share the next commit.
  virtual void AwaitTurn() = 0;
  /// An LmdbStep that begins each write transaction. It finishes a Commit, of any process, that the store lacks.
  virtual Result<std::optional<LmdbUpdate>> Recover(std::string_view position) = 0;
  /// Makes a transaction durable before it is committed. Returns the new position, or nothing if it needs none.
  virtual Result<std::optional<std::string>> Commit(std::string_view position, std::vector<RecordEffect> changes,
                                                    std::int64_t next_version, std::int64_t last_created_ms) = 0;
  /// Ends the current call and all later ones promptly.
  virtual void Cancel() = 0;
};

}  // namespace lakestream
