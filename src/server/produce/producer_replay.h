#pragma once

#include "lakestream/log.h"
#include "server/produce/produce_context.h"
#include "server/produce/sequencer_record.h"

namespace lakestream::server {

/// How much of a log was read.
struct Replayed {
  std::int64_t entries = 0;
  std::int64_t bytes = 0;
  bool skipped = false;  ///< some entries could not be read
};

/// Advances `record` to the end of the log by reading the batches after its offset, soft-trimmed ones included. If some
/// are gone or unreadable, the producers from before that gap are forgotten, since their sequences may be out of date.
/// Errors: fenced, and the stores' transient errors.
Task<Result<Replayed>> ReplayProducers(ProduceContext& context, Log log, SequencerRecord& record);

}  // namespace lakestream::server
