#include "sim/plan.h"

namespace lakestream::sim::scenarios::sweeps {
namespace {

/// Runs of a few sections, so that a sweep has several levels, and goes through scratch space and the compacted root.
void Fill(Plan& plan, Random& random) {
  DrawCompaction(plan, random);
  plan.sweeps = true;
  SortOptions& sort = plan.compactor.sort;
  sort.unsorted_logs = 0;
  sort.run_bytes = 200 + static_cast<std::int64_t>(random.Below(6000));
  sort.scratch_bytes = sort.run_bytes * static_cast<std::int64_t>(1 + random.Below(4));
  sort.root_bytes = random.Below(4) == 0 ? 0 : 1'000'000;
  plan.compactor.plan.target_bytes = 4000;
  plan.guarded = random.Below(3) != 0;
  plan.staging = plan.guarded && random.Below(2) == 0;
  plan.processes = 2;
  plan.logs = 4 + static_cast<int>(random.Below(8));
  plan.compactors = 1;
  plan.appenders = 3;
  plan.window = 8;
  plan.readers = 1;
  plan.trimmers = static_cast<int>(random.Below(2));
  plan.operations = 600;
  plan.pause = std::chrono::milliseconds(200);
  plan.compaction_pause = std::chrono::seconds(4);
  plan.writer.settle_time = std::chrono::milliseconds(100 + random.Below(1000));
  plan.chaos = ChaosRates{0.2, 0.2, 0.1, 0.2, 0.2, 0.3, 0.1, 0.2};
  plan.metadata.fail = plan.metadata.lose_answer = plan.metadata.delay = 50;
  plan.objects.fail = plan.objects.lose_answer = plan.objects.delay = 100;
  plan.objects.flip_byte = 300;
  plan.compacted.fail = plan.compacted.lose_answer = plan.compacted.apply_late = plan.compacted.delay = 100;
}

const ScenarioRegistration kRegistered(Scenario{
    "sweeps", "logs that share objects are sorted and compacted together, beside ordinary passes", Fill});

}  // namespace
}  // namespace lakestream::sim::scenarios::sweeps
