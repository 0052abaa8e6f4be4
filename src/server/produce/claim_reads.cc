#include "server/produce/claim_reads.h"

#include <algorithm>
#include <utility>

#include "server/produce/produce_context.h"

namespace lakestream::server {
namespace {

constexpr std::ptrdiff_t kMaxBatchedReads = 1024;
constexpr std::int64_t kMaxBatchedReadBytes = std::int64_t{16} << 20;

}  // namespace

template <class Request, class Value>
Task<Result<Value>> ReadBatcher<Request, Value>::Read(LogId log, Request request) {
  const ShardId shard = context_.gateway.metadata.ShardIdOf(Partition::OfLog(log));
  const Future<Result<Value>> result(context_.runtime.executor);
  {
    const std::lock_guard lock(mutex_);
    if (!queues_.contains(shard) && !context_.gate.Spawn(Run(shard))) co_return Cancelled("the gateway is stopping");
    queues_[shard].push_back(Queued{std::move(request), result});
  }
  co_await result.Ready();
  co_return std::move(result.value());
}

template <class Request, class Value>
Task<void> ReadBatcher<Request, Value>::Run(ShardId shard) {
  while (true) {
    std::vector<Queued> batch;
    {
      const std::lock_guard lock(mutex_);
      std::vector<Queued>& queue = queues_.at(shard);
      if (queue.empty()) {
        queues_.erase(shard);
        co_return;
      }
      const auto end = queue.begin() + std::min(std::ssize(queue), kMaxBatchedReads);
      batch.assign(std::make_move_iterator(queue.begin()), std::make_move_iterator(end));
      queue.erase(queue.begin(), end);
    }
    std::vector<Request> requests;
    requests.reserve(batch.size());
    for (const Queued& queued : batch) requests.push_back(queued.request);
    Result<std::vector<Result<Value>>> results =
        co_await AwaitWithin(context_.runtime, context_.StoreCall(), call_(std::move(requests)));
    for (std::size_t i = 0; i < batch.size(); ++i) {
      batch[i].result.Set(results.ok() ? std::move((*results)[i]) : Result<Value>(results.status()));
    }
  }
}

template class ReadBatcher<LogId, LogRange>;
template class ReadBatcher<LogReadRequest, ReadResult>;

ClaimReads::ClaimReads(ProduceContext& context)
    : ranges(context, std::bind_front(&LogStorage::GetRanges, context.gateway.catalog.log_storage())),
      entries(context, [storage = context.gateway.catalog.log_storage()](std::vector<LogReadRequest> requests) {
        ReadLimits limits;
        limits.max_bytes = kMaxBatchedReadBytes;
        return storage.ReadMany(std::move(requests), limits);
      }) {}

}  // namespace lakestream::server
