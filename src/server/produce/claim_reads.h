#pragma once

#include <functional>
#include <map>
#include <mutex>
#include <vector>

#include "lakestream/log_storage.h"
#include "meta/metadata_store.h"
#include "runtime/event.h"

namespace lakestream::server {

struct ProduceContext;

/// Combines the reads of partitions that are claimed at the same time, as thousands are after a failover. Each metadata
/// shard has one call in flight, and a request joins the next one. Thread safety: any thread.
template <class Request, class Value>
class ReadBatcher {
 public:
  using Call = std::function<AsyncResult<std::vector<Result<Value>>>(std::vector<Request>)>;

  ReadBatcher(ProduceContext& context, Call call) : context_(context), call_(std::move(call)) {}

  /// Errors: those of the call or of this request; cancelled when the service stops.
  Task<Result<Value>> Read(LogId log, Request request);

 private:
  struct Queued {
    Request request;
    Future<Result<Value>> result;
  };

  Task<void> Run(ShardId shard);

  ProduceContext& context_;
  const Call call_;
  std::mutex mutex_;
  std::map<ShardId, std::vector<Queued>> queues_;  ///< has the shards whose Run is active; guarded by mutex_
};

/// The reads of a claim. Like those of Log, each begins after it was asked for.
struct ClaimReads {
  explicit ClaimReads(ProduceContext& context);

  ReadBatcher<LogId, LogRange> ranges;
  /// A read may return no entries although there are some, because a call's bytes are limited.
  ReadBatcher<LogReadRequest, ReadResult> entries;
};

}  // namespace lakestream::server
