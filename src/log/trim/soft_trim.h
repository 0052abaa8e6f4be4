#pragma once

#include <cstdint>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "log/lease/lease_keeper.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// What a soft trim really did.
struct SoftTrimOutcome {
  Offset before;  ///< the trim marker found; 0 where there was none
  Offset after;   ///< the trim marker now; equal to `before` when there was nothing to do
  bool capped = false;  ///< `after` is lower than asked: the log's last record stays
};

enum class TrimPurpose : std::uint8_t {
  kMarker,
  /// If the log is compacted by key, where the marker alone deletes nothing, Kafka's log start is raised first.
  kDeletion,
};

/// Moves the trim marker so that every offset up to and including `through` is trimmed (specification,
/// "Soft trim"). Holds a write lease meanwhile. Errors: fenced, unavailable (others kept changing the
/// marker), indeterminate.
Task<Result<SoftTrimOutcome>> SoftTrim(Runtime& runtime, MetadataStore& meta, LeaseKeeper& leases, OpContext context,
                                       LogId log, Offset through, TrimPurpose purpose = TrimPurpose::kMarker);

/// Rewrites the trim marker with its own value, under a write lease. A trim that read the marker before this call has
/// then either taken effect or must read it again. Errors: fenced, unavailable, indeterminate.
Task<Status> FenceEarlierTrims(MetadataStore& meta, LeaseKeeper& leases, OpContext context, LogId log);

}  // namespace lakestream
