// Checks that records are unchanged without transferring them (docs/adr/0080-compact-reads.md).
#pragma once

#include <cstdint>

#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// A hash of the record's key, value, version and creation time. The version alone would not do, since a store that has
/// lost commits may assign it again.
std::uint64_t FingerprintOf(const MetadataRecord& record);

/// The digest of the records that a Scan of the range returns. Like a Scan, it is a snapshot only within each page.
/// Requires: the range has a partition.
Task<Result<ScanDigest>> DigestRange(Runtime& runtime, MetadataStore& meta, OpContext context, KeyRange range);

}  // namespace lakestream
