#pragma once

#include <map>
#include <string>

#include "lakestream/stream.h"
#include "lakestream/task.h"
#include "runtime/op_context.h"
#include "runtime/runtime.h"

namespace lakestream {

class Deployment;

/// What retention deletes at once if the stream gets the properties `after`, as a phrase such as "20 of the 60
/// records". It is empty if no limit becomes stricter, or if all records are within the new limits. It changes nothing,
/// and counts for at most five seconds; the phrase mentions the partitions that were not counted.
Task<std::string> PreviewDeletion(Runtime& runtime, Deployment& deployment, OpContext context, StreamMetadata stream,
                                  std::map<std::string, std::string> after);

/// The same for all that the stream's current properties let maintenance delete.
Task<std::string> PreviewMaintenance(Runtime& runtime, Deployment& deployment, OpContext context,
                                     StreamMetadata stream);

}  // namespace lakestream
