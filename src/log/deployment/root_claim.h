#pragma once

#include <string>

#include "log/deployment/record_store.h"
#include "log/deployment/root.h"

namespace lakestream {

// How a deployment comes to own its roots (docs/adr/0008-owner-markers.md).

/// Checks that a root holds no data and no marker but `own_key`, and is not nested in another root. Witnesses, signs of
/// life and temporary objects are not data.
/// Errors: corrupt (it holds objects), precondition_failed (it is marked by another deployment, or nested).
Task<Status> CheckRootIsFree(Root& root, OpContext context, std::string own_key);

/// The same check of both roots, without creating them.
Task<Status> CheckRootsAreFree(Runtime& runtime, OpContext context, DeploymentUrls urls, RemoteOptions options);

/// Creates the deployment described by `wanted`, or finishes an interrupted creation. Returns the record in force,
/// which is another process's if that process won. Safe against concurrent creators of this and of other deployments.
/// Errors: as CheckRootIsFree; the roots are then left as they were.
Task<Result<DeploymentRecord>> CreateDeployment(Runtime& runtime, MetadataStore& meta, Roots& roots, OpContext context,
                                                DeploymentRecord wanted, std::string metadata_url);

/// Marks the roots of a deployment written by a release without markers, whoever else has marked them, and returns the
/// updated record. Does nothing to other deployments.
Task<Result<DeploymentRecord>> AdoptRoots(MetadataStore& meta, Roots& roots, OpContext context,
                                          std::string metadata_url);

/// Writes the record's marker to both roots.
Task<Status> MarkRoots(Roots& roots, OpContext context, DeploymentRecord record, std::string metadata_url);

}  // namespace lakestream
