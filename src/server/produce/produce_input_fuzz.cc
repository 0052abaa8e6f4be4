#include <string>

#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "fuzz/fuzz_target.h"
#include "kafka/records/entry_payload.h"
#include "kafka/records/stamp.h"
#include "server/produce/batch_validator.h"
#include "server/sequencer/sequencer_record.h"

namespace lakestream {

void FuzzOne(ByteSpan input) {
  const Result<server::SequencerRecord> record = server::DecodeSequencerRecord(input, "key");
  if (FuzzAnswer("sequencer_record", record.status(), {StatusCode::kCorrupt, StatusCode::kUnimplemented})) {
    const Buffer encoded = server::EncodeSequencerRecord(record->owner, record->offset, record->table);
    LS_INVARIANT(encoded.size() == input.size(), "nothing is lost in a round trip");
  }

  // A fuzzer would not guess the checksum.
  std::string bytes(AsText(input));
  if (bytes.size() >= kafka::kAttributesAt) {
    std::string crc;
    AppendBigEndian(crc, Crc32c(input.subspan(kafka::kAttributesAt)), 4);
    bytes.replace(kafka::kAttributesAt - crc.size(), crc.size(), crc);
  }
  server::BatchRules rules;
  rules.topic.log_append_time = input.size() % 2 == 0;
  rules.now_ms = 1'800'000'000'000;
  rules.max_uncompressed_bytes = 1 << 16;
  const server::BatchVerdict verdict = server::ValidateBatch(Buffer::CopyOf(bytes), rules);
  if (!FuzzAnswer("batch_validator", verdict.error == kafka::protocol::ErrorCode::kNone)) return;
  const Buffer entry =
      verdict.batch.transactional ? kafka::Stamped(verdict.batch.bytes.span(), 1) : verdict.batch.bytes;
  const Result<kafka::PayloadSummary> stored = kafka::CheckPayload(entry.span(), kafka::BatchSource());
  LS_INVARIANT(stored.ok() && stored->record_count == verdict.batch.info.records, "an accepted batch is a valid entry");
  LS_INVARIANT(stored->batches[0].largest_timestamp_ms == stored->batches[0].header.max_timestamp,
               "the header has the greatest timestamp");
}

}  // namespace lakestream
