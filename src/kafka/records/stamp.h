#pragma once

#include <cstdint>

#include "lakestream/buffer.h"

// How transactional batches are stored and served (docs/format/transactions.md).

namespace lakestream::kafka {

/// Of the batch that begins `bytes`; -1 unless it has a whole header of magic 2.
std::int64_t ProducerIdOf(ByteSpan bytes);

/// A copy that is not transactional and has `stamp` as its producer ID. Requires: one whole batch of magic 2.
Buffer Stamped(ByteSpan batch, std::int64_t stamp);

/// A commit marker at `offset`. Clients move past it and deliver nothing.
Buffer CommitMarker(std::int64_t offset, std::int32_t leader_epoch, std::int64_t producer_id,
                    std::int64_t timestamp_ms);

}  // namespace lakestream::kafka
