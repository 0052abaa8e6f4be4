#pragma once

#include <string_view>

#include "format/deployment_mark.h"

// The field of the deployment record that says that the command and Python apply the gateway's rules to topics
// (docs/adr/0052-one-topic-layer.md). The engine does not interpret it.

namespace lakestream {

inline constexpr std::string_view kTopicRulesField = "topic_rules";

inline void MarkTopicRules(DeploymentRecord& record) { AddDeploymentMark(record, kTopicRulesField); }

inline bool HasTopicRules(const DeploymentRecord& record) { return HasDeploymentMark(record, kTopicRulesField); }

}  // namespace lakestream
