#include "server/produce/delayed_batches.h"

#include <cstddef>
#include <utility>
#include <vector>

#include "base/try.h"
#include "kafka/records/record_cursor.h"

namespace lakestream::server {
namespace {

constexpr std::size_t kMaxTrackedProducers = 100'000;

Result<kafka::RecordCursor> RecordsOfValidBatch(ByteSpan batch) {
  // Validation has applied the gateway's own limit.
  const kafka::BatchSource source{.max_uncompressed_bytes = INT32_MAX};
  LS_ASSIGN(const kafka::BatchHeader header, kafka::DecodeBatchHeader(batch, source));
  return kafka::RecordCursor::Open(batch.first(header.size_bytes), header, 0, source);
}

Result<bool> HaveSameRecords(ByteSpan left_batch, ByteSpan right_batch) {
  LS_ASSIGN(kafka::RecordCursor left, RecordsOfValidBatch(left_batch));
  LS_ASSIGN(kafka::RecordCursor right, RecordsOfValidBatch(right_batch));
  if (left.remaining() != right.remaining()) return false;
  for (kafka::Record a, b; left.remaining() > 0;) {
    LS_TRY(left.Next(&a));
    LS_TRY(right.Next(&b));
    if (a.key != b.key || a.value != b.value || a.headers != b.headers) return false;
  }
  return true;
}

}  // namespace

bool ProducerConnections::IfNewest(std::int64_t producer_id, std::uint64_t connection,
                                   const std::function<void()>& append) {
  const MutexLock lock(mutex_);
  // Producer IDs rise within a zone, so the first is likely to be out of use.
  if (newest_.size() >= kMaxTrackedProducers && !newest_.contains(producer_id)) newest_.erase(newest_.begin());
  std::uint64_t& newest = newest_[producer_id];
  if (connection < newest) return false;
  newest = connection;
  append();
  return true;
}

Task<Result<bool>> RepeatsStoredBatch(ProduceContext& context, OpContext op, LogId log, Offset offset, Buffer batch) {
  std::vector<ReadTarget> targets(1, ReadTarget{log, offset});
  targets.front().bounds.max_entries = 1;
  const std::int64_t max_bytes = targets.front().bounds.max_bytes;
  LS_CO_ASSIGN(const std::vector<TargetRead> reads,
               co_await context.reader.ReadMany(std::move(op), std::move(targets), max_bytes));
  const TargetRead& found = reads.front();
  LS_CO_TRY(found.status);
  if (found.extent.first > offset) co_return true;
  if (found.read.entries.empty() || found.read.entries.front().header.offset != offset) {
    co_return Unavailable("a stored batch was not found").With("offset", offset.value());
  }
  const Buffer stored = found.read.entries.front().payload;
  Task<Result<bool>> comparison =
      RunBlocking(context.runtime, [stored, batch] { return HaveSameRecords(stored.span(), batch.span()); });
  Result<bool> same = co_await comparison;
  co_return same;
}

}  // namespace lakestream::server
