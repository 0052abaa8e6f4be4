#pragma once

#include <optional>
#include <string>

#include "log/deployment/deployment_options.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Fails with precondition_failed, naming the reason, unless the deployment may have a short grace period.
Status CheckShortGraceAllowed(const DeploymentOptions& options, const DeploymentRecord& record);

/// Advice for the operator if the deployment could have a short grace period but has none.
std::optional<std::string> ShortGraceAdvice(const DeploymentOptions& options, const DeploymentRecord& record);

/// Sets the grace period of garbage collection, from publish_deadline up to the deployment's original period, and
/// returns the new record. Unless forced, the first shortening takes effect after the original period, on which earlier
/// backups rely. Errors: as CheckShortGraceAllowed; invalid_argument; indeterminate.
Task<Result<DeploymentRecord>> SetGrace(Runtime& runtime, MetadataStore& meta, OpContext context,
                                        DeploymentOptions options, Duration period, bool force);

}  // namespace lakestream
