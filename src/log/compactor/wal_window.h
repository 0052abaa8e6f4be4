#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "log/compactor/compactor.h"

namespace lakestream {

/// The logs and WAL objects of the RAW records that await compaction and were created by a certain time. It only guides
/// a sort, so an outdated or incomplete one costs requests and loses nothing.
struct WalWindow {
  /// Each section counts with this much more than its payload, for the memory that it takes while it is compacted.
  static constexpr std::int64_t kSectionWeight = 640;

  struct Log {
    LogId id;
    std::int64_t weight = 0;
    std::int64_t first_ms = 0;
  };

  struct Object {
    std::string name;           ///< of a WAL object or a pack
    std::int64_t first_ms = 0;  ///< of the records that reference it
    std::int64_t last_ms = 0;
    std::int64_t bytes = 0;         ///< about its size; a pack may be larger
    std::int64_t from = INT64_MAX;  ///< where the first wanted member of a pack begins
    std::int64_t wanted_bytes = 0;
    std::int64_t sections = 0;
    LogId log;            ///< one of those that reference it
    bool shared = false;  ///< there are others

    /// The bytes that a fetch leaves out at the start: none, unless they are most of a pack.
    std::uint64_t skipped() const { return from > bytes / 2 && from < bytes ? static_cast<std::uint64_t>(from) : 0; }
  };

  std::vector<Log> logs;        ///< those with such records, by ascending ID
  std::vector<Object> objects;  ///< the oldest first
  std::int64_t through_ms = 0;
  bool truncated = false;  ///< `through_ms` was lowered to keep within the limits
};

/// Scans the index, and claims nothing. The window has about `max_bytes` of payload at most. A log that cannot be
/// scanned is left out. Errors: those of the context.
Task<Result<WalWindow>> ScanWalWindow(const CompactorParts& parts, OpContext context, std::vector<LogId> logs,
                                      std::int64_t through_ms, std::int64_t max_bytes);

}  // namespace lakestream
