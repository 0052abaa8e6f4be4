#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "format/json.h"
#include "log/inspect/space_summary.h"
#include "model/cost.h"

// What the command cost prints: US dollars, with the prices that they come of.

namespace lakestream {

/// What is stored: by kind of object, the requests that wrote it, and each stream's share.
JsonValue SpaceCostTree(const SpaceSummary& space, const model::StorePrices& prices);

/// The objects of metadata in a bucket.
JsonValue JournalCostTree(std::int64_t objects, std::int64_t bytes, const model::StorePrices& prices);

/// One line of `tables`.
JsonValue TableCostTree(std::string_view table, std::int64_t objects, std::int64_t bytes,
                        const model::StorePrices& prices);

/// What processes have asked for, and what that costs at their rates.
JsonValue RequestCostTree(const std::vector<model::ProcessRequests>& processes, const model::StorePrices& prices);

}  // namespace lakestream
