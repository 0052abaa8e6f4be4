#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "format/deployment_record.h"

// A mark is a field of the deployment record that is true or absent. Earlier releases keep it as an unknown field.

namespace lakestream {

inline void AddDeploymentMark(DeploymentRecord& record, std::string_view field) {
  record.unknown.push_back({std::string(field), JsonValue::Bool(true)});
}

inline bool HasDeploymentMark(const DeploymentRecord& record, std::string_view field) {
  return std::ranges::any_of(record.unknown, [field](const JsonMember& member) {
    return member.name == field && member.value == JsonValue::Bool(true);
  });
}

}  // namespace lakestream
