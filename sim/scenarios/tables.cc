#include "sim/plan.h"

namespace lakestream::sim::scenarios::tables {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

void FillTables(Plan& plan, Random& random) {
  FindScenario("gateway_key_compaction")->fill(plan, random);
  plan.operations = 80;
  plan.rest = seconds(1);
  plan.table_interval = milliseconds(1000 + random.Below(9000));
  if (random.Below(3) == 0) plan.table_wait = milliseconds(random.Below(2000));
  // A gateway that loses its session or stalls still finishes its round, beside the table's next owner.
  plan.chaos.sessions = 3;
  plan.chaos.freezes = 0.6;
  plan.compacted.fail = 100;
  plan.compacted.lose_answer = plan.compacted.apply_late = 200;
  plan.compacted.max_late = seconds(10);
}

void FillRestores(Plan& plan, Random& random) {
  // Only a store with guards can be restored.
  do {
    FillTables(plan, random);
  } while (!plan.guarded);
  plan.logs = 1 + static_cast<int>(random.Below(2));
  plan.operations = 30;
  // There are about 100 records before the restore.
  plan.backup_after = 40 + random.Below(70);
}

void FillWidening(Plan& plan, Random& random) {
  FillTables(plan, random);
  plan.operations = 30;
  plan.table_widens = true;
}

void FillUpserts(Plan& plan, Random& random) {
  FillTables(plan, random);
  plan.operations = 50;
  plan.table_upserts = true;
  plan.table_widens = random.Below(3) == 0;
  // Many small commits, whose scans often meet a failed read.
  if (random.Below(2) == 0) {
    plan.table_interval = milliseconds(200);
    plan.compacted.fail = 600;
  }
}

void FillUpsertRestores(Plan& plan, Random& random) {
  FillRestores(plan, random);
  plan.table_upserts = true;
}

const ScenarioRegistration kRegistered[] = {
    ScenarioRegistration({"gateway_table_upserts", "a table has the last record of each key", FillUpserts}),
    ScenarioRegistration(
        {"gateway_table_upsert_restores", "the same, and a backup is restored under the table", FillUpsertRestores}),
    ScenarioRegistration(
        {"gateway_tables", "a table follows a topic that expires and is compacted by key", FillTables}),
    ScenarioRegistration(
        {"gateway_table_restores", "the same, and a backup is restored under the table", FillRestores}),
    ScenarioRegistration({"gateway_table_widening", "a table's columns are widened while it is queried", FillWidening}),
};

}  // namespace
}  // namespace lakestream::sim::scenarios::tables
