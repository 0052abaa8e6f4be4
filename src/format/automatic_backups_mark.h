#pragma once

#include <string_view>

#include "format/deployment_mark.h"

// The field of the deployment record that makes automatic backups the default (docs/adr/0057-automatic-backups.md).

namespace lakestream {

inline constexpr std::string_view kAutomaticBackupsField = "automatic_backups";

inline void MarkAutomaticBackups(DeploymentRecord& record) { AddDeploymentMark(record, kAutomaticBackupsField); }

inline bool HasAutomaticBackups(const DeploymentRecord& record) {
  return HasDeploymentMark(record, kAutomaticBackupsField);
}

}  // namespace lakestream
