#pragma once

#include "format/ledger.h"
#include "server/sequencer/claim.h"
#include "server/sequencer/produce_context.h"

namespace lakestream::server {

/// Advances `record` to the end of the log by reading the batches after its offset, soft-trimmed ones included. If some
/// are gone or unreadable, the producers from before that gap are forgotten, since their sequences may be out of date.
/// Producers of other zones are skipped, and so are transactional batches that `ledger` does not show as open and
/// visible; see kDoubtProducerId. Errors: fenced, and the stores' transient errors.
Task<Result<LogSpan>> ReplayProducers(ProduceContext& context, LogId log, ZoneId zone, const Ledger& ledger,
                                      SequencerRecord& record);

}  // namespace lakestream::server
