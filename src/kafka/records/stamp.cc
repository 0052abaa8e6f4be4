#include "kafka/records/stamp.h"

#include <string>
#include <string_view>
#include <utility>

#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "kafka/records/batch_header.h"

namespace lakestream::kafka {
namespace {

constexpr std::size_t kStampMagicAt = 16;
constexpr std::size_t kStampCrcAt = 17;
constexpr std::size_t kStampFlagsAt = 22;
constexpr std::size_t kStampProducerAt = 43;
constexpr unsigned kStampTransactional = 0x10;
constexpr unsigned kStampControl = 0x20;

void Overwrite(std::string& batch, std::size_t at, std::uint64_t value, int bytes) {
  std::string field;
  AppendBigEndian(field, value, bytes);
  batch.replace(at, field.size(), field);
}

Buffer WithChecksum(std::string batch) {
  Overwrite(batch, kStampCrcAt, Crc32c(AsBytes(batch).subspan(kAttributesAt)), 4);
  return Buffer(std::move(batch));
}

}  // namespace

std::int64_t ProducerIdOf(ByteSpan bytes) {
  if (bytes.size() < kBatchHeaderBytes || bytes[kStampMagicAt] != 2) return -1;
  std::uint64_t id = 0;
  for (const std::uint8_t byte : bytes.subspan(kStampProducerAt, 8)) id = id << 8U | byte;
  return static_cast<std::int64_t>(id);
}

Buffer Stamped(ByteSpan batch, std::int64_t stamp) {
  std::string copy(AsText(batch));
  Overwrite(copy, kStampFlagsAt, batch[kStampFlagsAt] & ~kStampTransactional, 1);
  Overwrite(copy, kStampProducerAt, static_cast<std::uint64_t>(stamp), 8);
  return WithChecksum(std::move(copy));
}

Buffer CommitMarker(std::int64_t offset, std::int32_t leader_epoch, std::int64_t producer_id,
                    std::int64_t timestamp_ms) {
  // Its length, three zeros, the key (version 0, type 1), the value (version 0, coordinator epoch 0), no headers.
  constexpr std::string_view kRecord("\x20\0\0\0\x08\0\0\0\x01\x0c\0\0\0\0\0\0\0", 17);
  std::string batch;
  AppendInt64(batch, offset);
  AppendInt32(batch, static_cast<std::int32_t>(kBatchHeaderBytes + kRecord.size() - kLengthEnd));
  AppendInt32(batch, leader_epoch);
  AppendBigEndian(batch, 2, 1);
  AppendInt32(batch, 0);  // checksum
  AppendBigEndian(batch, kStampTransactional | kStampControl, 2);
  AppendInt32(batch, 0);  // last offset delta
  AppendInt64(batch, timestamp_ms);
  AppendInt64(batch, timestamp_ms);
  AppendInt64(batch, producer_id);
  AppendBigEndian(batch, 0, 2);  // epoch
  AppendInt32(batch, -1);        // sequence
  AppendInt32(batch, 1);         // records
  batch += kRecord;
  return WithChecksum(std::move(batch));
}

}  // namespace lakestream::kafka
