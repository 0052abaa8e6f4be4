#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "format/deployment_record.h"

// The field of the deployment record that makes automatic backups the default (docs/adr/0057-automatic-backups.md).

namespace lakestream {

inline constexpr std::string_view kAutomaticBackupsField = "automatic_backups";

inline void MarkAutomaticBackups(DeploymentRecord& record) {
  record.unknown.push_back({std::string(kAutomaticBackupsField), JsonValue::Bool(true)});
}

inline bool HasAutomaticBackups(const DeploymentRecord& record) {
  return std::ranges::any_of(record.unknown, [](const JsonMember& member) {
    return member.name == kAutomaticBackupsField && member.value == JsonValue::Bool(true);
  });
}

}  // namespace lakestream
