#pragma once

#include <string>
#include <vector>

#include "sim/evidence.h"

namespace lakestream::sim {

/// All that happened in a run, a line each, in order: every call of a client with its answer, every change of a store, every
/// object, every trouble. The hash of a run's trace covers these lines, too.
std::vector<std::string> TraceText(const Evidence& evidence);

}  // namespace lakestream::sim
