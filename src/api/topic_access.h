#pragma once

#include <vector>

#include "lakestream/topic.h"

// TopicReader for this project's commands, whose threads may block.

namespace lakestream {

/// As ReadTopic of committed records, with ReadBounds::prefer_log.
AsyncResult<std::vector<Result<ReadResult>>> ReadTopicHistory(const LogStorage& storage,
                                                              std::vector<LogReadRequest> requests, ReadLimits limits);

/// As Log::FindOffsetByTime, for the records of a topic.
AsyncResult<Offset> FindTopicOffsetByTime(const LogStorage& storage, LogId log, std::int64_t timestamp_ms);

}  // namespace lakestream
