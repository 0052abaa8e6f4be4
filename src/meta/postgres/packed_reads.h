// Lookups with short requests and responses (docs/adr/0080-compact-reads.md).
#pragma once

#include <functional>
#include <string>

#include "meta/postgres/call.h"

namespace lakestream::postgres {

/// Creates the routines that RunPackedLookups calls.
std::string PackedReadsScript();

/// False if the batch reads staged records, which are too large to gain from packing.
bool CanPack(const Batch& batch);

/// Like RunLookups. Requires: CanPack. Errors: fenced if the schema lacks the routines; no lookup has a result then.
Status RunPackedLookups(Connection& connection, const Batch& batch, const std::function<bool()>& unwanted);

}  // namespace lakestream::postgres
