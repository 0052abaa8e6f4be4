#pragma once

#include <string>

#include "lakestream/catalog.h"
#include "lakestream/task.h"
#include "runtime/op_context.h"

namespace lakestream::iceberg {

/// Call before dropping a stream. If it is a topic that asks for a table, stores where it ends in the table's record,
/// and warns if the table is behind. Failures are only logged, since deletion must work on a full disk.
Task<void> NoteTopicDeletion(const StreamCatalog& catalog, OpContext context, std::string name);

}  // namespace lakestream::iceberg
