#pragma once

#include <cstdint>
#include <functional>
#include <map>

#include "base/mutex.h"
#include "server/sequencer/produce_context.h"

// A Produce of the older transaction protocol does not name its transaction, and librdkafka reuses the sequence numbers
// of the batches that an abort has dropped. These checks keep such a batch, if it arrives late, from being committed
// with the next transaction (docs/adr/0042-transactions.md).

namespace lakestream::server {

/// The newest connection on which each transactional producer has sent a batch. Thread safety: any thread.
class ProducerConnections {
 public:
  /// Calls `append` and returns true, unless the producer has used a newer connection. No batch of a newer connection
  /// can come between the check and the call.
  bool IfNewest(std::int64_t producer_id, std::uint64_t connection, const std::function<void()>& append);

 private:
  Mutex mutex_;
  std::map<std::int64_t, std::uint64_t> newest_ LS_GUARDED_BY(mutex_);
};

/// Whether the batch at `offset` has the keys, values and headers of the valid `batch`, or has been deleted. Timestamps
/// are ignored, because kafkajs and Sarama set them anew for a retry. Errors: the reader's.
Task<Result<bool>> RepeatsStoredBatch(ProduceContext& context, OpContext op, LogId log, Offset offset, Buffer batch);

}  // namespace lakestream::server
