#pragma once

#include <functional>
#include <string>

#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream::server {

/// Computes a record's new value from its current one. An empty value stands for an absent record.
using RecordEdit = std::function<Result<std::string>(std::string_view current)>;

/// Applies `edit` with compare-and-set, and repeats it after a conflict. `edit` runs on the blocking pool.
/// After a success, no earlier update can take effect any more, unless the record is absent.
/// Errors: those of `edit` and of the store; kUnavailable after too many conflicts.
Task<Status> UpdateRecord(Runtime& runtime, MetadataStore& metadata, OpContext op, std::string key, RecordEdit edit);

}  // namespace lakestream::server
