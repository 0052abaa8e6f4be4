#pragma once

#include <string>
#include <vector>

#include "meta/metadata_store.h"
#include "server/core/service.h"

// Each gateway keeps an ephemeral record with the time of its own clock. Writing it samples the store's clock, and
// anyone can compare the two (docs/format/gateway-node.md).

namespace lakestream::server {

inline constexpr const char* kWrongClockRemedy =
    "synchronize the clocks of the gateways and the metadata store, for example with NTP";

/// Renews this gateway's record until `op` is cancelled.
Task<void> ReportClock(GatewayContext& gateway, OpContext op);

/// A sentence for each live gateway whose clock differs from the store's by more than five seconds.
Task<Result<std::vector<std::string>>> FindWrongClocks(MetadataStore& meta, OpContext op);

}  // namespace lakestream::server
