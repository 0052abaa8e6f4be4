#pragma once

#include "lakestream/task.h"
#include "lakestream/types.h"

namespace lakestream::sim {

class Process;
class World;

/// Competes with the other processes for `log`. While it owns the log it appends one idempotent producer's sequence
/// numbers, pipelined, starting after those that the log holds. So every number that is missing there is retried.
Task<void> RunSequencer(World& world, Process& process, int client, LogId log);

}  // namespace lakestream::sim
