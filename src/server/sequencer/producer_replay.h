#pragma once

#include "server/sequencer/claim.h"
#include "server/sequencer/produce_context.h"

namespace lakestream::server {

/// Advances `record` to the end of the log by reading the batches after its offset, soft-trimmed ones included. If some
/// are gone or unreadable, the producers from before that gap are forgotten, since their sequences may be out of date.
/// Errors: fenced, and the stores' transient errors.
Task<Result<LogSpan>> ReplayProducers(ProduceContext& context, LogId log, SequencerRecord& record);

}  // namespace lakestream::server
