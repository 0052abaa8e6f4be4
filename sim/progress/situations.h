#pragma once

#include <cstdint>
#include <string_view>

namespace lakestream::progress {

/// Runs the situation with this name, or all if it is empty, and prints each result. Returns whether there was one, and
/// maintenance has kept its promises.
bool RunSituations(std::uint64_t seed, std::string_view only);

}  // namespace lakestream::progress
