#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "log/deployment/deployment_options.h"
#include "log/deployment/metadata_factory.h"
#include "objstore/wrap/metrics_object_store.h"

namespace lakestream {

// For a deployment whose metadata URL names a bucket.

/// Errors: as OpenJournalStore.
Task<Result<std::unique_ptr<MetadataStore>>> OpenBucketMetadata(Runtime& runtime, DeploymentOptions options,
                                                                IfAbsent if_absent);

/// This process's requests for the journal at `metadata_url`, if it has that open. They are not counted by store,
/// because the stores of one process share their writing thread.
std::optional<ObjectStoreMetrics> JournalRequests(const std::string& metadata_url);

struct JournalSpace {
  std::int64_t objects = 0;
  std::int64_t bytes = 0;
};

/// Lists the entries, claims and snapshots.
Task<Result<JournalSpace>> MeasureJournal(Runtime& runtime, DeploymentOptions options);

/// Creates the journal if needed and takes it over briefly, which shows that an import can work. Returns whether it
/// holds a deployment.
Task<Result<bool>> PrepareBucketImport(Runtime& runtime, DeploymentOptions options);

/// Imports a file that MetadataAdmin::CopyTo wrote, with `record` in place of its own, and returns the number of
/// records. The deployment exists only once the import is complete. Errors: already_exists.
Task<Result<std::int64_t>> ImportIntoBucket(Runtime& runtime, DeploymentOptions options, std::string file,
                                            DeploymentRecord record);

}  // namespace lakestream
