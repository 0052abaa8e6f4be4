#pragma once

#include "base/time.h"

namespace lakestream {

/// Removes the directories yyyy/MM/dd/HH below `root`, and their parents, that are empty and unchanged since `before`.
/// Some file systems never shrink a directory, so one that held an hour of WAL objects keeps megabytes. Best effort.
/// Blocks.
void RemoveEmptyDatedDirectories(int root, WallTime before);

/// The same for the directories {namespace}/{stream}. Those of namespaces are kept.
void RemoveEmptyStreamDirectories(int root, WallTime before);

}  // namespace lakestream
