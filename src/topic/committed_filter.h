#pragma once

#include "log/reader/hidden_pages.h"
#include "log/reader/tracked_log.h"

namespace lakestream {

/// Ends a read at `limit` or at the first batch of an open transaction, and removes the entries of aborted ones.
/// `read.next` stays beyond those. Requires: `ledger`, which is null if the log has none, was read after the log had
/// reached `limit`. Errors: those of HiddenPages::Find, if no entry precedes the one that needs the page.
Task<Status> KeepCommitted(OpContext context, HiddenPages& pages, LogId log, const Ledger* ledger, Offset limit,
                           LogRead& read);

}  // namespace lakestream
