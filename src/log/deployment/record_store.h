#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "format/deployment_record.h"
#include "meta/metadata_store.h"

namespace lakestream {

struct VersionedRecord {
  DeploymentRecord record;
  std::int64_t version = 0;
};

/// Returns nothing if the store has no deployment record.
Task<Result<std::optional<VersionedRecord>>> ReadDeploymentRecord(MetadataStore& meta, OpContext context);

/// Like ReadDeploymentRecord, but fails with fenced if the record is gone.
Task<Result<VersionedRecord>> RereadDeploymentRecord(MetadataStore& meta, OpContext context);

/// Replaces the record at `version`, or creates it if there is no version. Returns false if another writer got there
/// first or the outcome is unknown; read the record again in that case.
Task<Result<bool>> SwapDeploymentRecord(MetadataStore& meta, OpContext context, DeploymentRecord record,
                                        std::optional<std::int64_t> version);

/// The compactor family of a deployment that Ursa created, until maintenance is turned on.
inline constexpr std::string_view kUrsaFamily = "ursa";

/// Fails with permission_denied while Ursa's compaction service holds its leader key.
Task<Status> CheckUrsaCompactorStopped(MetadataStore& meta, OpContext context);

}  // namespace lakestream
