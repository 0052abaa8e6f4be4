#include "server/produce/producer_replay.h"

#include <vector>

#include "base/logging.h"
#include "base/try.h"
#include "kafka/records/batch_header.h"

namespace lakestream::server {
namespace {

constexpr std::int64_t kReplayReadBytes = std::int64_t{4} << 20;
constexpr std::int64_t kShortReplayBytes = std::int64_t{256} << 10;
// Other programs can append batches of more producers than a gateway accepts. A snapshot of this many still fits.
constexpr std::size_t kMaxReplayedProducers = 28'000;
constexpr Duration kReplayReadTimeout = std::chrono::seconds(60);

void SkipTo(Offset offset, SequencerRecord& record) {
  record.table = ProducerTable();
  record.offset = offset;
}

void ReplayEntry(const LogEntry& entry, std::int64_t now_ms, SequencerRecord& record) {
  if (entry.header.offset > record.offset) SkipTo(entry.header.offset, record);
  Offset offset = entry.header.offset;
  for (ByteSpan rest = entry.payload.span(); !rest.empty();) {
    const Result<kafka::BatchHeader> header = kafka::DecodeBatchHeader(rest, kafka::BatchSource());
    // The gateway writes only valid batches, so this entry is not one of its producers'.
    if (!header.ok() || header->record_count < 1) break;
    if (header->producer_id >= 0 && header->base_sequence >= 0 && offset >= record.offset) {
      record.table.Add(ProducerBatch{header->producer_id, header->producer_epoch, header->base_sequence,
                                     header->record_count, header->max_timestamp, offset.value()},
                       now_ms);
    }
    offset = offset + header->record_count;
    rest = rest.subspan(header->size_bytes);
  }
  record.offset = entry.header.end();
}

Task<Result<std::vector<LogEntry>>> ReadForReplay(ProduceContext& context, Log log, Offset offset) {
  LS_CO_TRY(co_await context.replay_reads.Acquire(context.UntilStopped(), 1));
  const OpContext call = context.UntilStopped().WithDeadline(context.runtime.Now() + kReplayReadTimeout);
  Result<std::vector<LogEntry>> entries =
      co_await AwaitWithin(context.runtime, call, log.ReadEntries(offset, kDefaultReadRecords, kReplayReadBytes, true));
  context.replay_reads.Release(1);
  co_return entries;
}

// Most replays are short, so the first read is shared with other partitions. It finds no trimmed entries.
Task<std::vector<LogEntry>> ReadShared(ProduceContext& context, LogId log, Offset offset) {
  const LogReadRequest request{log, offset, kShortReplayBytes};
  Result<ReadResult> read = co_await context.claim_reads.entries.Read(log, request);
  if (!read.ok() || read->entries.empty() || read->entries.front().header.offset > offset) {
    co_return std::vector<LogEntry>();
  }
  co_return std::move(read->entries);
}

}  // namespace

Task<Result<Replayed>> ReplayProducers(ProduceContext& context, Log log, SequencerRecord& record) {
  LS_CO_ASSIGN(const LogRange range, co_await context.claim_reads.ranges.Read(log.id(), log.id()));
  Replayed replayed;
  // A restored backup can hold a snapshot that is newer than the log's index.
  replayed.skipped = record.offset > range.end;
  if (replayed.skipped) SkipTo(range.end, record);
  while (record.offset < range.end) {
    Result<std::vector<LogEntry>> entries = std::vector<LogEntry>();
    if (replayed.entries == 0 && record.offset >= range.first) {
      entries = co_await ReadShared(context, log.id(), record.offset);
    }
    if (entries->empty()) entries = co_await ReadForReplay(context, log, record.offset);
    const Status status = entries.status();
    if (status.code() != StatusCode::kCorrupt && status.code() != StatusCode::kNotFound) LS_CO_TRY(status);
    if (!status.ok() || entries->empty()) {
      const bool trimmed = record.offset < range.first;
      if (!trimmed) {
        LogMessage(LogLevel::kError, "cannot replay a partition; retries of its latest batches may be duplicated",
                   (status.ok() ? NotFound("entries are missing") : status).With("log", log.id().value()));
      }
      SkipTo(trimmed ? range.first : range.end, record);
      replayed.skipped = true;
      continue;
    }
    for (const LogEntry& entry : *entries) {
      ReplayEntry(entry, context.NowMs(), record);
      record.table.Evict(context.max_producers, context.EvictionCutoffMs());
      record.table.Evict(kMaxReplayedProducers);
      context.stats.replayed_bytes += entry.header.entry_size;
      replayed.bytes += entry.header.entry_size;
      ++replayed.entries;
    }
  }
  co_return replayed;
}

}  // namespace lakestream::server
