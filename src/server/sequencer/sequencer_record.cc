#include "server/sequencer/sequencer_record.h"

#include <utility>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "format/gateway_keys.h"

namespace lakestream::server {
namespace {

constexpr std::int32_t kSequencerRecordVersion = 1;

Status DecodeProducer(ByteReader& in, ProducerTable& table) {
  ProducerBatch batch;
  LS_ASSIGN(batch.producer_id, in.ReadInt64("producer_id"));
  LS_ASSIGN(const std::int64_t last_append_ms, in.ReadInt64("last_append_ms"));
  LS_ASSIGN(const std::int32_t epoch, in.ReadInt32("epoch"));
  LS_ASSIGN(const std::int32_t count, in.ReadInt32("batch_count"));
  if (!batch.idempotent() || table.Find(batch.producer_id) != nullptr) {
    return in.Fail("producer ID is negative or repeated", "producer_id");
  }
  if (!std::in_range<std::int16_t>(epoch)) return in.Fail("epoch is out of range", "epoch");
  if (count < 1 || std::cmp_greater(count, ProducerTable::kBatchesPerProducer)) {
    return in.Fail("batch count is out of range", "batch_count");
  }
  batch.epoch = static_cast<std::int16_t>(epoch);
  for (std::int32_t i = 0; i < count; ++i) {
    LS_ASSIGN(batch.first_sequence, in.ReadInt32("first_sequence"));
    LS_ASSIGN(batch.records, in.ReadInt32("records"));
    LS_ASSIGN(batch.base_offset, in.ReadInt64("base_offset"));
    LS_ASSIGN(batch.max_timestamp, in.ReadInt64("max_timestamp"));
    if (batch.first_sequence < 0 || batch.records < 1 || batch.base_offset < 0) {
      return in.Fail("batch is out of range", "batch");
    }
    table.Add(batch, last_append_ms);
  }
  return OkStatus();
}

}  // namespace

std::string SequencerKey(LogId log, ZoneId zone) {
  return GatewayLogKey(log, zone == 0 ? "sequencer" : "sequencer-" + std::to_string(zone));
}

Buffer EncodeSequencerRecord(std::string_view owner, Offset offset, const ProducerTable& table) {
  std::string out;
  AppendInt32(out, kSequencerRecordVersion);
  AppendInt32(out, static_cast<std::int32_t>(owner.size()));
  out += owner;
  AppendInt64(out, offset.value());
  AppendInt32(out, static_cast<std::int32_t>(table.producers().size()));
  for (const auto& [id, producer] : table.producers()) {
    AppendInt64(out, id);
    AppendInt64(out, producer.last_append_ms);
    AppendInt32(out, producer.batches.back().epoch);
    AppendInt32(out, static_cast<std::int32_t>(producer.batches.size()));
    for (const ProducerBatch& batch : producer.batches) {
      AppendInt32(out, batch.first_sequence);
      AppendInt32(out, batch.records);
      AppendInt64(out, batch.base_offset);
      AppendInt64(out, batch.max_timestamp);
    }
  }
  return Buffer(std::move(out));
}

Result<SequencerRecord> DecodeSequencerRecord(ByteSpan value, std::string_view key) {
  ByteReader in(value, key);
  LS_ASSIGN(const std::int32_t version, in.ReadInt32("version"));
  if (version != kSequencerRecordVersion) {
    return Unimplemented("unknown version of a sequencer record").With("key", key).With("version", version);
  }
  SequencerRecord record;
  LS_ASSIGN(const std::int32_t owner_size, in.ReadInt32("owner_size"));
  LS_ASSIGN(const ByteSpan owner, in.ReadBytes(static_cast<std::uint32_t>(owner_size), "owner"));
  record.owner = AsText(owner);
  LS_ASSIGN(const std::int64_t offset, in.ReadInt64("offset"));
  record.offset = Offset(offset);
  LS_ASSIGN(const std::int32_t producers, in.ReadInt32("producer_count"));
  if (offset < 0 || producers < 0) return in.Fail("offset or producer count is negative", "producer_count");
  for (std::int32_t i = 0; i < producers; ++i) LS_TRY(DecodeProducer(in, record.table));
  if (!in.done()) return in.Fail("bytes follow the last producer", "producers");
  return record;
}

}  // namespace lakestream::server
