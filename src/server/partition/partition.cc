#include "server/partition/partition.h"

#include <algorithm>

#include "base/try.h"
#include "log/deployment/deployment.h"
#include "log/reader/log_watch.h"
#include "log/trim/log_start.h"
#include "server/partition/fetch_records.h"
#include "server/partition/partitions.h"
#include "server/sequencer/partition_writers.h"

namespace lakestream::server {

KafkaPartition::KafkaPartition(Partitions& owner, TopicPtr topic, LogId log)
    : owner_(&owner), topic_(std::move(topic)) {
  tracked_.target.log = log;
  // Until Seek. Otherwise a request for offsets would make this process cache what it writes to the log.
  tracked_.target.bounds.headers_only = true;
}

bool KafkaPartition::OpenWriter() {
  writer_ = owner_->writers_->For(*topic_, log());
  return writer_ != nullptr;
}

bool KafkaPartition::NoteUse(bool idempotent) const { return writer_->NoteUse(idempotent); }

void KafkaPartition::Append(const PoolClient& client, std::shared_ptr<PendingBatch> batch) const {
  writer_->Append(client, std::move(batch));
}

bool KafkaPartition::Leads() const { return writer_->Leads(); }

Task<Result<ProducerTable>> KafkaPartition::Producers() const { return writer_->DescribeProducers(); }

void KafkaPartition::Seek(Offset position, std::int64_t max_bytes) {
  tracked_.target.from = position;
  tracked_.target.bounds.max_bytes = max_bytes;
  tracked_.target.bounds.headers_only = false;
  size_before_.reset();
}

std::optional<std::int64_t> KafkaPartition::BytesLeft() const {
  if (!size_before_) return std::nullopt;
  return range_.cumulative_size - *size_before_;
}

std::int64_t KafkaPartition::EstimateBytesLeft() const {
  if (const std::optional<std::int64_t> known = BytesLeft()) return std::max<std::int64_t>(*known, 1);
  const double share = static_cast<double>(range_.end - position()) / static_cast<double>(range_.end.value());
  return 1 + static_cast<std::int64_t>(share * static_cast<double>(range_.cumulative_size));
}

void KafkaPartition::OnLookup() {
  const Result<PartitionRange> range = TopicReader::RangeOf(tracked_.ends);
  status_ = range.status();
  if (!range.ok()) return;
  range_ = *range;
  if (position() == range_.end) size_before_ = range_.cumulative_size;
}

std::int64_t KafkaPartition::OnRead(const TargetRead& read, std::int64_t room, bool first) {
  status_ = read.status;
  const std::vector<LogEntry>& entries = read.read.entries;
  if (!status_.ok() || entries.empty()) return 0;
  const LogEntryHeader& front = entries.front().header;
  range_.end = std::max(range_.end, read.extent.end);
  range_.stable = range_.end;
  // A read that a trim has overtaken skips ahead, which the client must not mistake for its next records.
  range_.start = std::max(range_.start, read.extent.first);
  if (!InRange()) return 0;
  size_before_ = front.cumulative_size - front.entry_size;
  range_.cumulative_size = std::max(range_.cumulative_size, entries.back().header.cumulative_size);
  Result<BufferChain> records = AssembleRecords(entries, position(), std::min(max_bytes(), room), first);
  status_ = records.status().With("log", log().value());
  if (records.ok()) records_ = *std::move(records);
  return static_cast<std::int64_t>(records_.size());
}

Task<TimeSearch::Found> KafkaPartition::FindTime(OpContext context, std::int64_t timestamp) const {
  TimeSearch search(owner_->reader_, owner_->time_index_, log(), range_);
  co_return co_await search.FindFirst(std::move(context), timestamp);
}

Task<TimeSearch::Found> KafkaPartition::FindLatestTime(OpContext context) const {
  TimeSearch search(owner_->reader_, owner_->time_index_, log(), range_);
  co_return co_await search.FindLatest(std::move(context));
}

Task<Result<Offset>> KafkaPartition::DeleteBefore(OpContext context, Offset offset) const {
  GatewayContext& gateway = owner_->gateway_;
  LS_CO_TRY(context.Check(gateway.runtime.Now()));
  const Result<SoftTrimOutcome> trimmed = co_await owner_->deployment_.SoftTrim(context, log(), offset - 1);
  Result<Offset> start = trimmed.ok() ? Result<Offset>(trimmed->after) : Result<Offset>(trimmed.status());
  if (start.ok() && *start < offset) {
    start = co_await RaiseLogStart(gateway.runtime, gateway.metadata, context, log(), offset);
  }
  // The client's next request may arrive before the change hint.
  owner_->deployment_.reader().watch().Invalidate(log());
  const std::shared_ptr<PartitionWriter> writer = owner_->writers_->For(*topic_, log());
  if (start.ok() && writer != nullptr) writer->NoteLogStart(*start);
  co_return start;
}

}  // namespace lakestream::server
