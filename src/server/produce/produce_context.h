#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <shared_mutex>
#include <stop_token>
#include <utility>

#include "lakestream/async_result.h"
#include "lakestream/catalog.h"
#include "runtime/gate.h"
#include "runtime/semaphore.h"
#include "server/core/limits.h"
#include "server/core/service.h"
#include "server/produce/claim_reads.h"
#include "server/produce/owner_registry.h"

namespace lakestream::server {

class TopicsService;

struct ProduceStats {
  std::atomic<std::int64_t> batches = 0;
  std::atomic<std::int64_t> records = 0;
  std::atomic<std::int64_t> bytes = 0;
  std::atomic<std::int64_t> duplicates = 0;
  std::atomic<std::int64_t> invalid = 0;
  std::atomic<std::int64_t> failed = 0;
  std::atomic<std::int64_t> buffered_bytes = 0;  ///< right now
  std::atomic<std::int64_t> sequencers = 0;      ///< right now
  std::atomic<std::int64_t> record_writes = 0;
  std::atomic<std::int64_t> replays = 0;
  std::atomic<std::int64_t> replayed_bytes = 0;
};

/// Keeps the callbacks of appends that outlast the service away from it.
struct CallbackFence {
  std::shared_mutex mutex;
  bool closed = false;
};

/// What the parts of the produce service share.
struct ProduceContext {
  ProduceContext(GatewayContext& gateway_context, TopicsService& topics_service);

  OpContext UntilStopped() const { return OpContext().WithCancel(stop.get_token()); }
  /// For one store call of a sequencer.
  OpContext StoreCall() const { return UntilStopped().WithDeadline(runtime.Now() + std::chrono::seconds(10)); }
  std::int64_t NowMs() const { return ToMillis(runtime.clock.Wall()); }
  /// Producers whose last append was before this time have expired.
  std::int64_t ExpiryCutoffMs() const { return NowMs() - ToMillis(producer_expiration); }
  /// Producers whose last append was after this time may still retry it, and are not evicted.
  std::int64_t EvictionCutoffMs() const { return NowMs() - ToMillis(producer_retry_window); }
  /// Logs at most one failure per second, and a full disk only if it was not full in the last ten minutes.
  void ReportFailure(const Status& failure);

  GatewayContext& gateway;
  Runtime& runtime;
  TopicsService& topics;
  const Duration producer_expiration;
  const Duration sequencer_idle;
  const std::size_t max_producers;
  const Duration producer_retry_window;
  const std::shared_ptr<SharedPool> producer_memory;
  Limit& partition_producers;

  OwnerRegistry owners;
  ClaimReads claim_reads;
  AsyncSemaphore replay_reads;
  ProduceStats stats;
  std::atomic<bool> draining = false;
  std::atomic<std::int64_t> last_report_second = -1;
  std::atomic<std::int64_t> last_disk_full_second = -1;
  std::stop_source stop;
  const std::shared_ptr<CallbackFence> fence = std::make_shared<CallbackFence>();
  Gate gate;
};

/// Awaits a read of the Log API, and cancels it if the context ends first.
template <class T>
Task<typename AsyncResult<T>::Value> AwaitWithin(Runtime& runtime, OpContext context, AsyncResult<T> operation) {
  using Value = typename AsyncResult<T>::Value;
  const Future<Value> result(runtime.executor);
  operation.Then([result](Value value) { result.Set(std::move(value)); });
  const Status waited = co_await result.Ready(std::move(context));
  if (waited.ok()) co_return std::move(result.value());
  operation.Cancel();
  co_return waited;
}

}  // namespace lakestream::server
