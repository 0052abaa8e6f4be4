#pragma once

#include <vector>

#include "lakestream/log_storage.h"

// TopicReader for this project's commands, whose threads may block.

namespace lakestream {

/// As LogStorage::GetRanges, for the records of a topic. A range ends at the last stable offset.
AsyncResult<std::vector<Result<LogRange>>> GetTopicRanges(const LogStorage& storage, std::vector<LogId> logs);

/// As LogStorage::ReadMany, for the records of a topic.
AsyncResult<std::vector<Result<ReadResult>>> ReadTopic(const LogStorage& storage, std::vector<LogReadRequest> requests,
                                                       ReadLimits limits);

}  // namespace lakestream
