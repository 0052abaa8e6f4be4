#pragma once

#include <string_view>

namespace lakestream::server {

/// The content of a file of ui/, or empty if there is none of this name.
std::string_view FindConsoleAsset(std::string_view name);

}  // namespace lakestream::server
