#pragma once

#include "meta/lmdb/lmdb_txn.h"
#include "meta/metadata_admin.h"

namespace lakestream {

/// Calls `read` with a reader of the transaction's snapshot. Errors also: unimplemented if the store has several
/// shards, which only tests create.
Status ReadLmdbRanges(const LmdbTxn& txn, const RangeReading& read);

}  // namespace lakestream
