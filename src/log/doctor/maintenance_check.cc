#include "log/doctor/maintenance_check.h"

#include <algorithm>
#include <map>
#include <string>
#include <vector>

#include "log/obstacles/obstacle_records.h"

namespace lakestream {
namespace {

std::string_view ObstacleRemedy(ObstacleCause cause) {
  switch (cause) {
    case ObstacleCause::kDamaged: return "run \"lakestream fsck\"";
    case ObstacleCause::kHeld:
      return "see \"lakestream hold list\"; the work continues once all holds are released, which deletes the objects "
             "that they keep";
    case ObstacleCause::kLate: return "see the log of the processes that run maintenance";
    case ObstacleCause::kFailed: break;
  }
  return "correct the reported error; the job keeps trying";
}

}  // namespace

Task<void> CheckObstacles(MetadataStore& meta, OpContext context, WallTime now, Checklist& list) {
  const Result<std::vector<ObstacleGroup>> groups = co_await ListObstacles(meta, std::move(context), now);
  if (!groups.ok()) co_return list.Fail("obstacles", groups.status(), "check the metadata store");
  std::map<std::string, ObstacleGroup> checks;
  for (const ObstacleGroup& group : *groups) {
    const auto [place, added] = checks.emplace(group.job + "_" + std::string(group.cause_name()), group);
    if (added) continue;
    ObstacleGroup& merged = place->second;
    merged.count += group.count;
    for (const std::string& reason : group.reasons) {
      if (std::ranges::count(merged.reasons, reason) > 0) {
        --merged.count;
      } else if (merged.reasons.size() < kMaxObstacleReasons) {
        merged.reasons.push_back(reason);
      }
    }
  }
  for (const auto& [name, group] : checks)
    list.Add(name, Health::kWarning, group.Describe(), ObstacleRemedy(group.cause));
}

}  // namespace lakestream
