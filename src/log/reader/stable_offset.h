#pragma once

#include <cstddef>
#include <span>

#include "log/reader/tracked_log.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Sets the ledger of `ends`, and its notice. `last` is the log's last index record, or null.
void SetLedger(LogEnds& ends, const ReadAnswer& ledger, const MetadataRecord* last);

/// Makes sure that no transaction will begin below the last stable offset of the `ends` at `places`, by replacing each
/// ledger with a later one (docs/adr/0078-stable-offsets.md). If no other write replaces a ledger in time, this removes
/// its notice. If the store refuses writes, the ends stay as they are, so that the log stays readable.
/// Requires: each has an `unconfirmed_ledger`. A log's errors: fenced (it is deleted), SilentShard, and the store's.
Task<void> ConfirmEnds(Runtime& runtime, MetadataStore& meta, OpContext context, std::span<const LogId> logs,
                       std::span<const std::size_t> places, std::span<Result<LogEnds>> ends);

}  // namespace lakestream
