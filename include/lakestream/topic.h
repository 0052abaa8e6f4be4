#pragma once

#include <cstdint>
#include <vector>

#include "lakestream/async_result.h"
#include "lakestream/log_storage.h"

// Reads a topic as a Kafka consumer does. Log and LogStorage return what is stored, which includes the records of open
// and aborted Kafka transactions. A log also lacks what compaction by key has retained below its trim marker.

namespace lakestream {

/// Which records of transactions are read.
enum class Isolation : std::uint8_t {
  kCommitted,    ///< Those of committed transactions, and nothing at or after the start of an open one.
  kUncommitted,  ///< All.
};

/// As LogStorage::GetRanges. With kCommitted, a range ends at the last stable offset. That can step back by the appends
/// that raced with the start of a transaction; to read up to an end that was once returned, pass it as `until`.
AsyncResult<std::vector<Result<LogRange>>> GetTopicRanges(const LogStorage& storage, std::vector<LogId> logs,
                                                          Isolation isolation = Isolation::kCommitted);

/// As LogStorage::ReadMany. With kCommitted, a result's entries may have gaps, or be empty although `next_offset` has
/// advanced, so always continue at `next_offset`. `end_offset` is the end of the log.
AsyncResult<std::vector<Result<ReadResult>>> ReadTopic(const LogStorage& storage, std::vector<LogReadRequest> requests,
                                                       ReadLimits limits = ReadLimits(),
                                                       Isolation isolation = Isolation::kCommitted);

}  // namespace lakestream
