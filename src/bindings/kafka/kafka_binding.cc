#include "bindings/kafka/kafka_binding.h"

#include <algorithm>
#include <limits>

#include "base/try.h"
#include "format/ledger.h"
#include "kafka/records/entry_payload.h"

namespace lakestream {

Result<std::int32_t> KafkaBinding::CountRecords(ByteSpan payload) const {
  kafka::BatchSource source;
  source.portable = true;
  const Result<kafka::PayloadSummary> summary = kafka::CheckPayload(payload, source);
  if (!summary.ok()) {
    const Status& status = summary.status();
    // Byte 16 of a batch is its format version, which no text has there.
    if (payload.size() <= 16 || static_cast<int>(payload[16]) > 2) {
      return InvalidArgument("a topic takes Kafka record batches, and this payload is not one; build it with "
                             "kafka::RecordBatchBuilder, or append to a raw stream")
          .With("why", status.message());
    }
    return status.code() == StatusCode::kCorrupt ? status.As(StatusCode::kInvalidArgument) : status;
  }
  // The log's ledger could hide such a batch.
  const auto stamped = [](const kafka::BatchSummary& batch) { return IsStamp(batch.header.producer_id); };
  if (std::ranges::any_of(summary->batches, stamped)) {
    return InvalidArgument("the batch's producer ID is reserved for transactions; build a new batch of its records");
  }
  if (summary->record_count > std::numeric_limits<std::int32_t>::max()) {
    return InvalidArgument("entry has more than 2^31 - 1 records")
        .With("records", summary->record_count);
  }
  return static_cast<std::int32_t>(summary->record_count);
}

std::int64_t KafkaBinding::CountItems(const LogEntryHeader& header, Offset from) const {
  return header.end().value() - std::max(header.offset, from).value();
}

Status KafkaBinding::Walk(const LogEntry& entry, Offset from, const ItemVisitor& visit) const {
  const std::int64_t offset = entry.header.offset.value();
  kafka::PayloadReader reader(entry.payload.span(), offset, from.value(), kafka::BatchSource());
  const std::int64_t end = entry.header.end().value();
  EntryItem item;
  while (true) {
    const Result<bool> more = reader.Next(&item);
    if (!more.ok()) return more.status().With("entry_offset", offset);
    if (!*more) break;
    if (item.offset >= end) break;
    // Behind the last record the walk goes on: whoever counts the records stops there, and too many would go unnoticed.
    if (!visit(item) && item.offset + 1 < end) return OkStatus();
  }
  // More records than offsets would overlap the next entry, fewer would leave a gap before it.
  const std::int64_t held = reader.next_offset() - offset;
  if (held == entry.header.number_of_records) return OkStatus();
  return Corrupt("an entry does not hold as many records as its index says")
      .With("entry_offset", offset)
      .With("records", held)
      .With("record_count", entry.header.number_of_records);
}

}  // namespace lakestream
