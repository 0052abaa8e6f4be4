#pragma once

#include <functional>
#include <optional>
#include <string>

#include "log/deployment/deployment_stores.h"

namespace lakestream {

// Taking over a deployment that Ursa created (docs/adr/0017-adoption.md).

struct AdoptionReport {
  DeploymentRecord record;
  bool newly_adopted = false;
  bool corrected = false;  ///< it had been adopted with other roots or another catalog
  bool maintenance_changed = false;
  std::string held_for;  ///< the file for which the takeover added kSharedRootsHold, if any
};

/// Runs when the deployment can be opened and all checks have passed, just before maintenance is turned on.
using BeforeTakeover = std::function<Task<Status>()>;

/// Makes the deployment writable, or corrects an earlier adoption, which both leave maintenance off. It then sets
/// maintenance if `maintenance` is given. A refusal changes nothing. Can be repeated after a failure and run
/// concurrently. Errors: precondition_failed (the stores do not match, or Ursa's compaction service has unfinished
/// tasks), permission_denied (it is running), invalid_argument (Lakestream created the deployment), indeterminate.
Task<Result<AdoptionReport>> AdoptDeployment(Runtime& runtime, OpContext context, DeploymentOptions options,
                                             std::optional<bool> maintenance, BeforeTakeover before_takeover);

}  // namespace lakestream
