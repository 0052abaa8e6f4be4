#pragma once

#include <functional>

#include "base/time.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "meta/metadata_store.h"
#include "runtime/runtime.h"

namespace lakestream {

using ShardWork = std::function<Task<Status>(OpContext)>;

/// Runs `work`, and cancels it if the shard of `partition` stops responding. A deadline cannot tell long work from a
/// failed shard, so the shard is probed after every `timeout` and has as long to respond. There are no probes if
/// `timeout` is 0 or the store has one shard. Errors: unavailable (the shard did not respond); otherwise those of
/// `work`.
Task<Status> WhileShardResponds(Runtime& runtime, MetadataStore& meta, OpContext context, Partition partition,
                                Duration timeout, ShardWork work);

}  // namespace lakestream
