#include "sim/plan.h"

namespace lakestream::sim::scenarios::damaged_answers {
namespace {

/// Processes live on, and with them whatever their caches have taken in.
void Fill(Plan& plan, Random& random) {
  DrawCompaction(plan, random);
  plan.guarded = random.Below(2) == 0;
  plan.compactors = static_cast<int>(random.Below(2));
  plan.readers = 3;
  plan.pause = std::chrono::milliseconds(200);
  plan.compaction_pause = std::chrono::milliseconds(500);
  plan.writer.settle_time = std::chrono::milliseconds(100 + random.Below(500));
  plan.objects.flip_byte = plan.compacted.flip_byte = 1000;
  plan.objects.short_body = plan.compacted.short_body = 500;
}

const ScenarioRegistration kRegistered(
    Scenario{"damaged_answers", "WAL objects and compacted files arrive short, or with a flipped bit", Fill});

}  // namespace
}  // namespace lakestream::sim::scenarios::damaged_answers
