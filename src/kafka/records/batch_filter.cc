#include "kafka/records/batch_filter.h"

#include <algorithm>
#include <utility>

#include "base/try.h"
#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "kafka/records/batch_builder.h"
#include "kafka/records/record_cursor.h"

namespace lakestream::kafka {
namespace {

void SetBatchChecksum(std::string& batch) {
  std::string crc;
  AppendBigEndian(crc, Crc32c(AsBytes(batch).subspan(kAttributesAt)), 4);
  batch.replace(kAttributesAt - crc.size(), crc.size(), crc);
}

}  // namespace

void BatchFilter::Keep(ByteSpan encoded, std::int32_t offset_delta, std::int64_t timestamp_ms) {
  if (!runs_.empty() && runs_.back().data() + runs_.back().size() == encoded.data()) {
    runs_.back() = ByteSpan(runs_.back().data(), runs_.back().size() + encoded.size());
  } else {
    runs_.push_back(encoded);
  }
  ++count_;
  last_delta_ = offset_delta;
  max_timestamp_ = std::max(max_timestamp_, timestamp_ms);
}

Result<std::string> BatchFilter::Finish() const {
  std::string batch(kBatchHeaderBytes, '\0');
  if (count_ == header_.record_count) {
    batch.append(AsText(batch_.subspan(kBatchHeaderBytes)));
  } else {
    std::string records;
    for (const ByteSpan run : runs_) records.append(AsText(run));
    LS_TRY(Compress(header_.compression, AsBytes(records), &batch));
  }
  std::string header;
  AppendInt64(header, count_ == offsets() ? 0 : kBatchWithGaps);
  AppendInt32(header, static_cast<std::int32_t>(batch.size() - kLengthEnd));
  header.append(AsText(batch_.subspan(kLengthEnd, kAttributesAt + 2 - kLengthEnd)));  // up to the attributes' end
  AppendInt32(header, last_delta_);
  AppendInt64(header, header_.base_timestamp);
  AppendInt64(header, header_.timestamp_type == TimestampType::kLogAppend ? header_.max_timestamp : max_timestamp_);
  header.append(14, '\xff');  // no producer ID, epoch or sequence
  AppendInt32(header, count_);
  batch.replace(0, kBatchHeaderBytes, header);
  SetBatchChecksum(batch);
  return batch;
}

Result<Buffer> ConvertToBatch(ByteSpan message, const BatchHeader& header, const BatchSource& source) {
  LS_ASSIGN(RecordCursor cursor, RecordCursor::Open(message, header, 0, source));
  BatchBuilder builder(header.compression);
  for (Record record; cursor.remaining() > 0;) {
    LS_TRY(cursor.Next(&record));
    LS_TRY(builder.Append(std::max<std::int64_t>(record.timestamp_ms, -1), record.key, record.value));
  }
  LS_ASSIGN(const Buffer built, builder.Finish());
  if (header.timestamp_type != TimestampType::kLogAppend) return built;
  std::string batch(built.text());
  batch[kAttributesAt + 1] |= 0x08;
  SetBatchChecksum(batch);
  return Buffer(std::move(batch));
}

}  // namespace lakestream::kafka
