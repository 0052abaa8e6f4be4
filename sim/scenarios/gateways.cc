#include "sim/plan.h"

namespace lakestream::sim::scenarios::gateways {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Wall clocks do not jump, because that would expire producers and offsets.
void FillGateways(Plan& plan, Random& random) {
  plan.gateways = true;
  plan.guarded = random.Below(3) == 0;
  plan.nasty = false;
  plan.processes = 3;
  plan.logs = 2;
  plan.appenders = plan.readers = plan.tailers = 0;
  plan.pause = milliseconds(600);
  plan.rest = seconds(1);
  plan.chaos = {.kills = 0.3, .freezes = 0.2, .cuts = 0.2, .sessions = 2, .locks = 0.1, .restarts = 0.4};
  plan.metadata.fail = plan.metadata.lose_answer = 100;
  plan.metadata.delay = 300;
}

void FillProducers(Plan& plan, Random& random) {
  FillGateways(plan, random);
  plan.producers = 6;
  plan.consumers = 2;
  plan.operations = 600;
  plan.time = seconds(60);
  plan.chaos.sessions = 4;
  // Together, these two would let hardly any index put be sent.
  if (random.Below(2) == 0) {
    plan.objects.fail = 300;
    plan.objects.delay = 1500;
    plan.objects.max_delay = seconds(6);
    plan.metadata.apply_late = 100;
  } else {
    plan.metadata.apply_late = 1000;
  }
  // What LogWriter::takeover_delay assumes of a store without guards.
  plan.metadata.max_late = milliseconds(900);
}

// A partition knows hardly any of the producers that retry, and their abandoned connections still deliver batches.
void FillBriefProducers(Plan& plan, Random& random) {
  FillProducers(plan, random);
  plan.producers = 12;
  plan.consumers = 0;
  plan.brief_producers = true;
  plan.slow_request_odds = 8;
}

void FillCommits(Plan& plan, Random& random) {
  FillGateways(plan, random);
  plan.committers = 6;
  plan.operations = 400;
  plan.time = seconds(120);
  plan.metadata.apply_late = 300;
  plan.metadata.max_late = seconds(20);
}

void FillTransfers(Plan& plan, Random& random) {
  FillProducers(plan, random);
  plan.tellers = 4;
  plan.producers = 0;
  plan.operations = 200;
  plan.time = seconds(90);
  plan.pause = milliseconds(400);
  plan.chaos.sessions = 3;
  // Unlike idempotence, transactions assume nothing about how late a write can be.
  if (random.Below(2) == 0) {
    plan.metadata.apply_late = 300;
    plan.metadata.max_late = seconds(20);
  } else {
    plan.producers = 1;
    plan.operations = 400;
  }
}

/// One zone has two gateways, and each of the others fails as a whole.
template <void (*fill)(Plan&, Random&)>
void FillInZones(Plan& plan, Random& random) {
  fill(plan, random);
  plan.processes = 4;
  plan.zones = 3;
}

void FillQueues(Plan& plan, Random& random) {
  FillGateways(plan, random);
  plan.workers = 6;
  plan.producers = 2;
  plan.tellers = static_cast<int>(random.Below(2));
  plan.operations = 250;
  plan.time = seconds(90);
  plan.chaos.sessions = 4;
  plan.metadata.apply_late = 300;
  // What the producers assume.
  plan.metadata.max_late = milliseconds(900);
  if (random.Below(3) == 0) plan.zones = 2;
}

// Few tellers and mild faults, so that the partition is often without a transaction while it grows.
void FillWatermarks(Plan& plan, Random& random) {
  FillGateways(plan, random);
  plan.logs = 1;
  plan.tellers = 1 + static_cast<int>(random.Below(2));
  plan.producers = 3;
  plan.consumers = 1;
  plan.watchers = 3;
  plan.operations = 3000;
  plan.time = seconds(60);
  plan.pause = milliseconds(200);
  plan.chaos = {.kills = 0.1, .freezes = 0.05, .cuts = 0.05, .sessions = 0.3, .locks = 0.05, .restarts = 0.1};
  plan.metadata.delay = 3000;
  plan.metadata.max_delay = milliseconds(100);
  plan.metadata.apply_late = 100;
  plan.metadata.max_late = milliseconds(900);
  if (random.Below(2) == 0) plan.zones = 2;
}

const ScenarioRegistration kRegistered[] = {
    ScenarioRegistration({"gateway_queues", "a share group's workers acknowledge while partitions move", FillQueues}),
    ScenarioRegistration({"gateway_producers", "idempotent producers retry while partitions move", FillProducers}),
    ScenarioRegistration({"gateway_new_producers", "unknown producers retry while their earlier copies are delayed",
                          FillBriefProducers}),
    ScenarioRegistration({"gateway_commits", "consumers commit offsets while coordinators change", FillCommits}),
    ScenarioRegistration(
        {"gateway_zones", "idempotent producers of several zones share partitions", FillInZones<FillProducers>}),
    ScenarioRegistration({"gateway_transfers", "transactions move amounts between partitions", FillTransfers}),
    ScenarioRegistration(
        {"gateway_zone_transfers", "transactional IDs are resumed in other zones", FillInZones<FillTransfers>}),
    ScenarioRegistration(
        {"gateway_watermarks", "ordinary and transactional producers share a watched partition", FillWatermarks}),
};

}  // namespace
}  // namespace lakestream::sim::scenarios::gateways
