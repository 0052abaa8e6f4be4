#pragma once

#include "log/deployment/root.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// The stores that were shown to belong to the index. The others have nothing to compare yet.
struct StoreEvidence {
  bool catalog = false;
  bool wal = false;
  bool compacted = false;
};

/// Checks that the index, the catalog and both roots of a deployment that Ursa created belong together
/// (docs/adr/0017-adoption.md). It reads every stream and log, and looks up a few objects. It writes nothing.
/// Errors: precondition_failed names the setting that is probably wrong.
Task<Result<StoreEvidence>> CheckStoresMatch(MetadataStore& meta, Roots& roots, OpContext context);

}  // namespace lakestream
