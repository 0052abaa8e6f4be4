#include "log/compactor/shard_watch.h"

#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "runtime/when_all.h"

namespace lakestream {
namespace {

Task<Status> WorkThenStop(ShardWork work, OpContext context, std::stop_source* both) {
  const Status status = co_await work(std::move(context));
  both->request_stop();
  co_return status;
}

/// ok if the context ends first.
Task<Status> ProbeUntilFailure(Runtime& runtime, MetadataStore& meta, OpContext context, Partition partition,
                               Duration timeout, std::stop_source* both) {
  const std::string absent_key = "/lakestream/probe";
  while (true) {
    const Status slept = co_await SleepFor(runtime, context, timeout);
    if (!slept.ok()) co_return OkStatus();
    const OpContext probe = context.WithDeadline(runtime.Now() + timeout);
    const Result<ReadAnswer> read = co_await meta.Get(probe, partition, absent_key);
    if (read.ok() || !context.Check(runtime.Now()).ok()) continue;
    both->request_stop();
    co_return Unavailable("a metadata shard is not responding")
        .With("shard", meta.ShardIdOf(partition))
        .With("cause", read.status().message());
  }
}

}  // namespace

Task<Status> WhileShardResponds(Runtime& runtime, MetadataStore& meta, OpContext context, Partition partition,
                                Duration timeout, ShardWork work) {
  if (timeout == Duration::zero() || meta.ShardPartitions().size() == 1) co_return co_await work(std::move(context));
  std::stop_source both;
  const auto stop = [&both] { both.request_stop(); };
  const std::stop_callback by_caller(context.cancel, stop);
  const OpContext linked = context.WithCancel(both.get_token());
  std::vector<Task<Status>> tasks;
  tasks.push_back(WorkThenStop(std::move(work), linked, &both));
  tasks.push_back(ProbeUntilFailure(runtime, meta, linked, std::move(partition), timeout, &both));
  const std::vector<Status> ended = co_await WhenAll(runtime, std::move(tasks));
  co_return ended[1].ok() ? ended[0] : ended[1];
}

}  // namespace lakestream
