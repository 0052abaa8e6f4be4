#pragma once

#include <span>
#include <vector>

#include "log/reader/log_scan.h"

namespace lakestream {

/// The finished scans that have more to read in compacted files, in the order in which the caller's next reads are
/// likely to serve them. A wrong guess costs time and requests, and never changes what a read returns.
std::vector<const LogScan*> NextTurns(std::span<const LogScan> scans);

}  // namespace lakestream
