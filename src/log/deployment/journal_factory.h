#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "log/deployment/deployment_options.h"
#include "log/deployment/metadata_factory.h"

namespace lakestream {

// For a deployment whose metadata URL names a bucket.

/// Errors: as OpenJournalStore.
Task<Result<std::unique_ptr<MetadataStore>>> OpenBucketMetadata(Runtime& runtime, DeploymentOptions options,
                                                                IfAbsent if_absent);

/// Creates the journal if needed and takes it over briefly, which shows that an import can work. Returns whether it
/// holds a deployment.
Task<Result<bool>> PrepareBucketImport(Runtime& runtime, DeploymentOptions options);

/// Imports a file that MetadataAdmin::CopyTo wrote, with `record` in place of its own, and returns the number of
/// records. The deployment exists only once the import is complete. Errors: already_exists.
Task<Result<std::int64_t>> ImportIntoBucket(Runtime& runtime, DeploymentOptions options, std::string file,
                                            DeploymentRecord record);

}  // namespace lakestream
