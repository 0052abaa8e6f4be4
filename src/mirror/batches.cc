#include "mirror/batches.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/hash64.h"
#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "codec/varint.h"
#include "format/mirror_marks.h"
#include "kafka/records/batch_builder.h"
#include "kafka/records/batch_filter.h"
#include "kafka/records/entry_payload.h"
#include "kafka/records/message_set.h"

namespace lakestream::mirror {
namespace {

using kafka::BatchHeader;

/// Far above any real offset, and far enough below 2^63 for sums.
constexpr std::int64_t kMaxSourceOffset = std::int64_t{1} << 60;
constexpr std::int32_t kMaxPlainFillers = 16;
/// Splitting can enlarge a response many times. The rest is fetched again.
constexpr std::size_t kMaxTranslatedBytes = std::size_t{32} << 20;

std::int32_t MarkOf(Offset offset) { return (1 << 30) + static_cast<std::int32_t>(offset.value() % (1 << 30)); }

void SetInt32(std::string& batch, std::size_t at, std::uint32_t value) {
  for (std::size_t i = 0; i < 4; ++i) batch[at + i] = static_cast<char>(value >> (24 - 8 * i));
}

/// A batch of no producer, with the codec, the timestamps and the record count of `like`.
Piece MakePiece(Offset offset, const BatchHeader& like, ByteSpan records) {
  const unsigned append_time = like.timestamp_type == kafka::TimestampType::kLogAppend ? 0x08 : 0;
  std::string batch;
  batch.reserve(kafka::kBatchHeaderBytes + records.size());
  AppendInt64(batch, 0);
  AppendInt32(batch, static_cast<std::int32_t>(kafka::kBatchHeaderBytes + records.size() - kafka::kLengthEnd));
  AppendInt32(batch, MarkOf(offset));
  batch.append("\2\0\0\0\0", 5);  // the magic, and room for the checksum
  AppendBigEndian(batch, static_cast<unsigned>(like.compression) | append_time, 2);
  AppendInt32(batch, like.record_count - 1);
  AppendInt64(batch, like.base_timestamp);
  AppendInt64(batch, like.max_timestamp);
  batch.append(14, '\xff');
  AppendInt32(batch, like.record_count);
  batch += AsText(records);
  SetInt32(batch, kafka::kAttributesAt - 4, Crc32c(AsBytes(batch).subspan(kafka::kAttributesAt)));
  return {offset, like.record_count, Buffer(std::move(batch))};
}

/// Appends a valid record with another offset delta.
void AppendRenumbered(ByteSpan record, std::int32_t delta, std::string& out) {
  const auto after_varint = [record](std::size_t at) {
    while (record[at] >= 0x80) ++at;
    return at + 1;
  };
  const std::size_t attributes_at = after_varint(0);
  const std::size_t delta_at = after_varint(attributes_at + 1);
  const ByteSpan rest = record.subspan(after_varint(delta_at));
  const std::uint64_t zigzag = 2 * static_cast<std::uint64_t>(delta);
  AppendVarint(out, 2 * (delta_at - attributes_at + VarintSize(zigzag) + rest.size()));
  out += AsText(record.subspan(attributes_at, delta_at - attributes_at));
  AppendVarint(out, zigzag);
  out += AsText(rest);
}

/// A compressed message has the offset of its last record. Those inside are absolute in magic 0, and relative in 1.
Result<std::vector<std::int64_t>> MessageOffsets(ByteSpan message, const BatchHeader& header,
                                                 const kafka::BatchSource& limits) {
  if (header.compression == Compression::kNone) return std::vector<std::int64_t>{header.base_offset};
  LS_ASSIGN(const Buffer inner, kafka::UncompressMessages(message, header.magic, header.compression, limits));
  std::vector<std::int64_t> offsets;
  kafka::Record record;
  for (std::size_t at = 0; at < inner.size();) {
    LS_ASSIGN(const std::int64_t offset, ByteReader(inner.span().subspan(at), "message").ReadInt64("offset"));
    if (offset <= (offsets.empty() ? -1 : offsets.back())) return Corrupt("the offsets in a message do not ascend");
    offsets.push_back(offset);
    LS_TRY(kafka::ReadMessage(inner.span(), header, {}, &at, &record));
  }
  for (std::int64_t& offset : offsets) offset = offset - offsets.back() + header.base_offset;
  return offsets;
}

class Translator {
 public:
  Translator(const Fetched& fetched, Offset from, const kafka::BatchSource& limits) : limits_(limits) {
    result.next = from;
    if (!fetched.aborted_transactions) return;
    for (const auto& one : *fetched.aborted_transactions) aborts_.emplace(one.first_offset, one.producer_id);
  }

  Status Take(ByteSpan batch) {
    LS_ASSIGN(const BatchHeader header, kafka::DecodeBatchHeader(batch, limits_));
    if (header.base_offset < 0 || header.base_offset > kMaxSourceOffset || header.last_offset_delta < 0 ||
        header.record_count < 0) {
      return Corrupt("a batch has invalid offsets");
    }
    const Offset end(header.base_offset + 1 + (header.magic == 2 ? header.last_offset_delta : 0));
    if (end <= result.next) return result.pieces.empty() ? OkStatus() : Corrupt("the batches do not ascend");
    accounted_ = 0;
    LS_TRY(header.magic == 2 ? TakeBatch(batch, header, end) : TakeMessage(batch, header));
    result.holes = result.holes || accounted_ < end - result.next;
    result.next = end;
    result.epoch = header.partition_leader_epoch;
    return OkStatus();
  }

  Translation result;
  std::size_t bytes = 0;

 private:
  Status TakeBatch(ByteSpan batch, const BatchHeader& header, Offset end) {
    if (Crc32c(batch.subspan(kafka::kAttributesAt)) != header.crc)
      return Corrupt("a batch does not match its checksum");
    while (!aborts_.empty() && aborts_.begin()->first < end.value())
      aborting_.insert(aborts_.extract(aborts_.begin()).mapped());
    if (header.record_count == 0) return OkStatus();
    if (header.control) {
      // A gateway's marker stands for whatever it has left out.
      accounted_ = IsStamp(header.producer_id) ? 0 : 1;
      LS_ASSIGN(kafka::RecordCursor cursor, kafka::RecordCursor::Open(batch, header, 0, limits_));
      kafka::Record marker;
      LS_TRY(cursor.Next(&marker));
      const std::string_view key = marker.key.value_or("");
      if (key.size() >= 4 && key[2] == 0 && key[3] == 0) aborting_.erase(header.producer_id);  // type 0 aborts
    } else if (header.transactional && aborting_.contains(header.producer_id)) {
      accounted_ = end.value() - header.base_offset;
    } else if (header.record_count - 1 == header.last_offset_delta && header.base_offset >= result.next.value()) {
      Piece piece = MakePiece(Offset(header.base_offset), header, batch.subspan(kafka::kBatchHeaderBytes));
      // As in Produce, because no reader could get past an invalid record.
      LS_TRY(kafka::CheckPayload(piece.payload.span(), limits_).status());
      Add(std::move(piece));
    } else {
      return Split(batch, header, {});
    }
    return OkStatus();
  }

  Status TakeMessage(ByteSpan message, const BatchHeader& header) {
    LS_TRY(kafka::CheckBatch(message, header, limits_));
    LS_ASSIGN(const std::vector<std::int64_t> offsets, MessageOffsets(message, header, limits_));
    LS_ASSIGN(const Buffer batch, kafka::ConvertToBatch(message, header, limits_));
    return Split(batch.span(), *kafka::DecodeBatchHeader(batch.span(), {}), offsets);
  }

  /// Makes a piece of each run of consecutive offsets. `offsets`, unless empty, replaces those of the records.
  Status Split(ByteSpan batch, BatchHeader header, const std::vector<std::int64_t>& offsets) {
    const std::int64_t base = std::exchange(header.base_offset, kafka::kBatchWithGaps);
    kafka::BatchSource with_gaps = limits_;
    with_gaps.allow_gaps = true;
    LS_ASSIGN(kafka::RecordCursor cursor, kafka::RecordCursor::Open(batch, header, base, with_gaps));
    BatchHeader run = header;
    std::string records;
    kafka::Record record;
    for (std::size_t i = 0; cursor.remaining() > 0; ++i) {
      LS_TRY(cursor.Next(&record));
      const std::int64_t offset = offsets.empty() ? record.offset : offsets.at(i);
      if (offset < result.next.value()) continue;
      if (offset != run.base_offset + run.record_count) LS_TRY(EndRun(run, records));
      if (records.empty()) {
        run.base_offset = offset;
        run.record_count = 0;
        run.max_timestamp = record.timestamp_ms;
      }
      run.max_timestamp = std::max(run.max_timestamp, record.timestamp_ms);
      AppendRenumbered(cursor.encoded(), run.record_count++, records);
    }
    return EndRun(run, records);
  }

  Status EndRun(const BatchHeader& run, std::string& records) {
    if (records.empty()) return OkStatus();
    std::string compressed;
    LS_TRY(Compress(run.compression, AsBytes(records), &compressed));
    Add(MakePiece(Offset(run.base_offset), run, AsBytes(compressed)));
    records.clear();
    return OkStatus();
  }

  void Add(Piece piece) {
    accounted_ += piece.records;
    bytes += piece.payload.size();
    result.pieces.push_back(std::move(piece));
  }

  const kafka::BatchSource limits_;
  std::multimap<std::int64_t, std::int64_t> aborts_;  ///< producers, by the offset where an aborted transaction begins
  std::set<std::int64_t> aborting_;
  std::int64_t accounted_ = 0;  ///< offsets of the current batch that are records, aborted or markers
};

const std::map<std::int32_t, Buffer>& FillerBatches() {
  static const auto* const batches = [] {
    auto* const built = new std::map<std::int32_t, Buffer>();
    for (std::int32_t count = 1; count <= kMaxFillers; count += count < kMaxPlainFillers ? 1 : count) {
      kafka::BatchBuilder builder(count > kMaxPlainFillers ? Compression::kZstd : Compression::kNone,
                                  {kFillerProducerId});
      while (builder.record_count() < count) (void)builder.Append(-1, std::nullopt, std::nullopt);
      built->emplace(count, *builder.Finish());
    }
    return built;
  }();
  return *batches;
}

void HashField(std::optional<std::string_view> field, Hash64& hash) {
  hash.Add(field ? field->size() + 1 : 0);
  hash.Add(std::hash<std::string_view>()(field.value_or("")));
}

}  // namespace

Result<Translation> Translate(const Fetched& fetched, Offset from, const kafka::BatchSource& limits) {
  Translator translator(fetched, from, limits);
  const Buffer records = fetched.records.Flatten();
  for (ByteSpan rest = records.span(); rest.size() >= kafka::kLengthEnd && translator.bytes < kMaxTranslatedBytes;) {
    const std::int32_t length = *ByteReader(rest.subspan(8), "batch").ReadInt32("length");
    const std::size_t size = kafka::kLengthEnd + static_cast<std::size_t>(std::max(length, 0));
    if (size > rest.size()) break;
    const std::size_t complete = translator.result.pieces.size();
    if (const Status taken = translator.Take(rest.first(size)); !taken.ok()) {
      if (translator.result.next == from) return taken.With("source_offset", from.value());
      translator.result.pieces.resize(complete);
      break;
    }
    rest = rest.subspan(size);
  }
  // No checksum covers the offsets.
  if (translator.result.next > std::max(from, Offset(fetched.high_watermark)))
    return Corrupt("a batch is beyond the end of the source");
  return std::move(translator.result);
}

Piece Fillers(Offset from, Offset until) {
  const auto wanted = static_cast<std::int32_t>(std::min<std::int64_t>(until - from, kMaxFillers));
  const auto& [count, unmarked] = *std::prev(FillerBatches().upper_bound(wanted));
  std::string batch(unmarked.text());
  SetInt32(batch, kafka::kLengthEnd, static_cast<std::uint32_t>(MarkOf(from)));
  return {from, count, Buffer(std::move(batch))};
}

Buffer UnmarkedFillers(std::int32_t count) { return FillerBatches().at(count); }

bool IsInPlace(const LogEntry& entry) {
  const Result<BatchHeader> header = kafka::DecodeBatchHeader(entry.payload.span(), {});
  if (!header.ok()) return false;
  const std::int32_t mark = header->partition_leader_epoch;
  return mark == MarkOf(entry.header.offset) || (mark <= 0 && header->producer_id == kFillerProducerId);
}

Status Digest(const Buffer& payload, Offset offset, Offset from, Offset until, std::vector<RecordDigest>& out) {
  kafka::PayloadReader reader(payload.span(), offset.value(), from.value(), {.allow_gaps = true});
  for (kafka::Record record;;) {
    LS_ASSIGN(const bool more, reader.Next(&record));
    if (!more || record.offset >= until.value()) return OkStatus();
    Hash64 hash;
    HashField(record.key, hash);
    const std::uint64_t key = hash.End();
    HashField(record.value, hash);
    hash.Add(static_cast<std::uint64_t>(record.timestamp_ms));
    for (const kafka::RecordHeader& header : record.headers) {
      HashField(header.key, hash);
      HashField(header.value, hash);
    }
    out.push_back({Offset(record.offset), key, hash.End(), !record.key || !record.value});
  }
}

}  // namespace lakestream::mirror
