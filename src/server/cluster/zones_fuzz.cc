#include "fuzz/fuzz_target.h"
#include "server/cluster/client_zones.h"
#include "server/cluster/zone_list.h"

namespace lakestream {

void FuzzOne(ByteSpan input) {
  const std::vector<std::string> list = server::DecodeZoneList(AsText(input));
  LS_INVARIANT(list.size() <= server::kMaxZones, "the list is bounded");
  LS_INVARIANT(server::ZoneInClientId(list, AsText(input)) <= list.size(), "a client's zone is listed");

  const Result<server::ZoneId> zone = server::DecodeDetour(input, 7, 1000);
  if (FuzzAnswer("detour", zone.status(), {StatusCode::kCorrupt, StatusCode::kNotFound})) {
    LS_INVARIANT(*zone <= server::kMaxZones, "a detour's zone is in range");
  }
}

}  // namespace lakestream
