#pragma once

#include "lakestream/task.h"

namespace lakestream::sim {

class Process;
class World;

/// Packs what ended sessions left staged, again and again.
Task<void> RunPacker(World& world, Process& process, int client);
/// When all is well, one pass must leave nothing staged.
void PackAll(World& world);

}  // namespace lakestream::sim
