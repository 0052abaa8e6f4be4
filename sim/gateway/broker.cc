#include "sim/gateway/broker.h"

#include <string>

#include "sim/gateway/key_workloads.h"
#include "sim/gateway/table_workloads.h"
#include "sim/process.h"

namespace lakestream::sim {
namespace {

SimulatedGateway::Options BrokerOptions(Process& process, const Plan& plan) {
  SimulatedGateway::Options options{.host = process.name(),
                                    .metadata = process.meta(),
                                    .wal = process.wal(),
                                    .compacted = process.Stores().compacted,
                                    .tables = TableBucket(process.node().runtime(), process.tables(), plan.retries),
                                    .writer = plan.writer,
                                    .reader = plan.reader};
  const int index = std::stoi(process.name().substr(1));
  if (plan.zones > 0) options.settings["broker.rack"] = "z" + std::to_string(index % plan.zones);
  if (plan.key_compaction) options.maintain = MaintainUntil;
  return options;
}

}  // namespace

Broker::Broker(Process& process, const Plan& plan)
    : SimulatedGateway(process.node(), BrokerOptions(process, plan)), process_(process) {}

}  // namespace lakestream::sim
