#pragma once

#include <cstdint>
#include <vector>

#include "lakestream/buffer.h"
#include "lakestream/entry.h"
#include "lakestream/status.h"

namespace lakestream::server {

class PartitionEpochs;

/// Which offsets a result of AssembleRecords has.
struct BatchIndex {
  struct Batch {
    std::int64_t first = 0;
    std::int64_t end = 0;
    std::int64_t bytes = 0;
    bool has_holes = false;  ///< some of its offsets have no record
  };

  std::vector<Batch> batches;  ///< in the order of the result, without the marker
  std::int64_t end = 0;        ///< from the position up to here, an offset that no batch has is aborted or compacted
  bool in_own_files = false;   ///< the entries ended in a compacted file or a segment, which no other partition shares
  std::int64_t appended_ms = 0;  ///< of the first entry
};

/// The record batches of entries, from the one that contains `from`, as a Fetch response carries them. Each
/// gets its base offset and the leader epoch; the rest of a large batch is shared with the entry. Stops before a batch
/// that would exceed `max_bytes`, unless it is the first and `at_least_one` is set. An invalid batch ends the result,
/// and is an error only if nothing precedes it.
///
/// If `next` lies beyond the entries, the offsets in between are aborted. A marker at the last of them then follows, as
/// clients would otherwise fetch them forever. Errors: corrupt, resource_exhausted.
Result<BufferChain> AssembleRecords(const std::vector<LogEntry>& entries, const PartitionEpochs& epochs, Offset from,
                                    Offset next, std::int64_t max_bytes, bool at_least_one,
                                    BatchIndex* index = nullptr);

}  // namespace lakestream::server
