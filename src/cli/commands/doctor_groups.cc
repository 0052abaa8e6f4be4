#include "cli/commands/doctor_groups.h"

#include <fmt/format.h>

#include <string>

#include "cli/tree_text.h"
#include "server/group_state/stuck_partitions.h"

namespace lakestream {

Task<std::vector<Diagnosis>> DiagnoseGroups(MetadataStore& meta, OpContext context) {
  const std::string check = "group.progress";
  std::vector<Diagnosis> diagnoses;
  const Result<server::groups::StuckPartitions> stuck = co_await server::groups::ReadStuckPartitions(meta, context);
  if (!stuck.ok()) {
    diagnoses.push_back({check, Health::kSkipped, std::string(stuck.status().message()), ""});
    co_return diagnoses;
  }
  const std::string* previous = nullptr;
  for (const auto& [key, one] : *stuck) {
    if (previous != nullptr && *previous == key.first) {
      diagnoses.back().detail += fmt::format(", {}-{}", one.topic, one.partition);
      continue;
    }
    previous = &key.first;
    diagnoses.push_back({check, one.certain ? Health::kWarning : Health::kSkipped,
                         fmt::format("the group {} has unread records, but no progress since {} in {}-{}{}", one.group,
                                     UtcText(one.since_ms), one.topic, one.partition,
                                     one.certain ? "" : "; it is stuck, unless it commits rarely or never"),
                         "\"lakestream group describe\" names the consumer, unless it keeps restarting; read its log"});
  }
  co_return diagnoses;
}

}  // namespace lakestream
