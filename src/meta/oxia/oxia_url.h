#pragma once

#include <string>
#include <string_view>

#include "lakestream/status.h"

namespace lakestream::oxia {

bool IsOxiaName(std::string_view name);

/// Normalizes HOST[:PORT] to HOST:PORT. Errors: invalid_argument.
Result<std::string> ParseOxiaServer(std::string_view server);

}  // namespace lakestream::oxia
