#include "sim/plan.h"

namespace lakestream::sim::scenarios::checks_beside_upkeep {
namespace {

/// Slow calls, so that much changes between two looks of one check.
void Fill(Plan& plan, Random& random) {
  DrawCompaction(plan, random);
  plan.guarded = random.Below(2) == 0;
  plan.logs = 2;
  plan.deleted_logs = static_cast<int>(random.Below(2));
  plan.readers = 0;
  plan.checkers = plan.compactors = plan.retainers = 1;
  plan.operations = 400;
  plan.chaos = ChaosRates{0.5, 1, 0.3, 0, 0, 0.5, 0.3, 0.3};
  plan.metadata.delay = plan.compacted.delay = plan.objects.delay = 2000;
  plan.metadata.tear_scan = plan.metadata.short_page = 1000;
  plan.metadata.lose_answer = 200;
  plan.metadata.max_late = std::chrono::seconds(20);
  DrawCollection(plan, random);
  plan.retention.records = static_cast<std::int64_t>(random.Below(30));
}

const ScenarioRegistration kRegistered(Scenario{
    "checks_beside_upkeep", "metadata and objects are compared while they are compacted, trimmed and collected", Fill});

}  // namespace
}  // namespace lakestream::sim::scenarios::checks_beside_upkeep
