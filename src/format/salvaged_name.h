#pragma once

#include <string_view>

namespace lakestream {

/// Salvage appends the lost records of a topic to the topic with this suffix. Reading that needs the right to read
/// both.
inline constexpr std::string_view kSalvagedSuffix = ".salvaged";

}  // namespace lakestream
