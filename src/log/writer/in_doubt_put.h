#pragma once

#include <cstdint>
#include <string>

#include "meta/metadata_store.h"

namespace lakestream {

/// An index record of a section, as the store returned it or as a lookup found it.
struct CommittedRecord {
  Offset end;
  std::int64_t cumulative_size = 0;
  std::int64_t created_ms = 0;
};

/// An index put whose response was lost.
struct InDoubtPut {
  LogId log;
  std::string object;
  Offset end_before;  ///< a log end that was known before the put was sent
};

struct PutLookup {
  enum class Outcome : std::uint8_t {
    kCommitted,
    kAbsent,      ///< it was not applied and never will be
    kUnprovable,  ///< it can no longer be applied, but compaction, a trim or a deletion may have removed its record
    kOpen,        ///< not found; a later lookup may tell more
  };
  Outcome outcome = Outcome::kOpen;
  CommittedRecord record;  ///< for kCommitted
};

/// Looks for the put's index record. Absence counts only behind a barrier, and only if every offset from `end_before`
/// to the log's end belongs to another RAW record (docs/adr/0013). Errors: those of the store's reads, corrupt.
Task<Result<PutLookup>> LookUpPut(MetadataStore& meta, OpContext context, InDoubtPut put, bool after_barrier);

}  // namespace lakestream
