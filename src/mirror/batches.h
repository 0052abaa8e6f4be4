#pragma once

#include <cstdint>
#include <vector>

#include "kafka/protocol/messages/fetch.h"
#include "kafka/records/batch_header.h"
#include "lakestream/entry.h"

// The batches that a mirror stores (docs/format/mirror.md).

namespace lakestream::mirror {

using Fetched = kafka::protocol::FetchResponse::PartitionData;

/// One batch with a record at each of its offsets, ready to be an entry.
struct Piece {
  Offset offset;
  std::int32_t records = 0;
  Buffer payload;
};

struct Translation {
  std::vector<Piece> pieces;
  Offset next;              ///< every committed record below it is in the pieces
  std::int32_t epoch = -1;  ///< the leader epoch of the source's last batch
  bool holes = false;       ///< compaction may have removed records
};

/// The committed records from `from` on. Only a whole and valid batch moves `next`.
/// Errors: corrupt or resource_exhausted, if nothing precedes that batch.
Result<Translation> Translate(const Fetched& fetched, Offset from, const kafka::BatchSource& limits = {});

inline constexpr std::int32_t kMaxFillers = 65'536;
/// The first batch of the fillers for a gap.
Piece Fillers(Offset from, Offset until);
/// Fillers without a mark, for any offset. Requires: `count` is that of a result of Fillers.
Buffer UnmarkedFillers(std::int32_t count);
/// Whether a mirror wrote this entry, and for the offset that it has.
bool IsInPlace(const LogEntry& entry);

struct RecordDigest {
  Offset offset;
  std::uint64_t key = 0;
  std::uint64_t content = 0;
  bool removable = false;  ///< compaction needs no later record to remove it: it lacks a value or a key
};

/// Adds the records in [from, until) of the payload of an entry at `offset`. Errors: corrupt, resource_exhausted.
Status Digest(const Buffer& payload, Offset offset, Offset from, Offset until, std::vector<RecordDigest>& out);

}  // namespace lakestream::mirror
