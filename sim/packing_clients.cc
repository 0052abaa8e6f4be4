#include "sim/packing_clients.h"

#include <utility>

#include "log/staging/pack_store.h"
#include "meta/staged_record.h"
#include "sim/client_chance.h"
#include "sim/world.h"

namespace lakestream::sim {
namespace {

constexpr Duration kNearPacking = std::chrono::milliseconds(500);

Task<Status> PackOnce(Process& process, OpContext context) {
  const Result<int> packed = co_await PackLeftovers(process.node().runtime(), process.meta(), process.meta(),
                                                    process.wal(), std::move(context));
  co_return packed.status();
}

}  // namespace

Task<void> RunPacker(World& world, Process& process, int client) {
  Random& random = ChanceOf(world, process, "packer", client);
  while (world.goes_on()) {
    const Status slept = co_await PauseUpTo(process, random, 4 * world.plan().writer.staging.pack_age);
    if (!slept.ok()) co_return;
    (void)co_await PackOnce(process, DrawContext(process, random, kNearPacking));
  }
}

void PackAll(World& world) {
  std::vector<std::string>& stuck = world.evidence().stuck;
  const Status packed = world.scheduler().Run(PackOnce(*world.AliveProcesses().front(), OpContext()));
  if (!packed.ok()) stuck.push_back("leftovers cannot be packed when all is well: " + packed.ToString());
  for (const MetadataRecord& record : world.far().backend->Dump()) {
    if (record.key.starts_with(kStagedKeyPrefix)) stuck.push_back(record.key + " is still staged when all is well");
  }
}

}  // namespace lakestream::sim
