#include "format/share_record.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/try.h"
#include "codec/byte_reader.h"
#include "codec/byte_writer.h"
#include "codec/crc32c.h"
#include "format/gateway_keys.h"

namespace lakestream {
namespace {

constexpr std::int64_t kShareRecordVersion = 1;
constexpr std::size_t kShareChecksumBytes = 4;

Result<std::int64_t> ReadShareNumber(ByteReader& in, std::string_view field, std::int64_t max = INT64_MAX) {
  LS_ASSIGN(const std::uint64_t number, in.ReadVarint64(field));
  if (number > static_cast<std::uint64_t>(max)) return in.Fail("a number is out of range", field);
  return static_cast<std::int64_t>(number);
}

}  // namespace

std::int64_t ShareRecord::Lag(std::int64_t log_start, std::int64_t log_end) const {
  const auto retained = [&](std::int64_t first, std::int64_t end) {
    return std::max<std::int64_t>(std::min(end, log_end) - std::max(first, log_start), 0);
  };
  std::int64_t lag = retained(start, log_end);
  std::int64_t at = start;
  for (const Range& range : ranges) {
    if (IsFinished(range.state)) lag -= retained(at, at + range.size);
    at += range.size;
  }
  return lag;
}

std::string ShareKey(LogId log, std::string_view digest) { return GatewayLogKey(log, "share-").append(digest); }

bool IsShareKey(std::string_view key) {
  return key.starts_with("/lakestream/gateway/logs/") && key.substr(key.rfind('/')).starts_with("/share-");
}

Buffer EncodeShareRecord(const ShareRecord& record) {
  std::string out;
  const auto add = [&out](std::int64_t number) { AppendVarint(out, static_cast<std::uint64_t>(number)); };
  add(kShareRecordVersion);
  AppendInt64(out, record.holder);
  AppendInt64(out, record.incarnation);
  add(record.start);
  add(record.dead_letters);
  for (const ShareRecord::Range& range : record.ranges) {
    add(range.size);
    add(static_cast<std::int64_t>(range.state));
    add(range.deliveries);
  }
  AppendInt32(out, static_cast<std::int32_t>(Crc32c(AsBytes(out))));
  return Buffer(std::move(out));
}

Result<ShareRecord> DecodeShareRecord(ByteSpan value, std::string_view key) {
  const ByteSpan body = value.first(value.size() - std::min(value.size(), kShareChecksumBytes));
  LS_ASSIGN(const std::int32_t checksum, ByteReader(value.subspan(body.size()), key).ReadInt32("checksum"));
  ByteReader in(body, key);
  if (static_cast<std::uint32_t>(checksum) != Crc32c(body))
    return in.Fail("share record checksum mismatch", "checksum");
  LS_ASSIGN(const std::int64_t version, ReadShareNumber(in, "version"));
  if (version != kShareRecordVersion) return Unimplemented("a later release wrote the share record").With("key", key);
  ShareRecord record;
  LS_ASSIGN(record.holder, in.ReadInt64("holder"));
  LS_ASSIGN(record.incarnation, in.ReadInt64("incarnation"));
  LS_ASSIGN(record.start, ReadShareNumber(in, "start"));
  LS_ASSIGN(record.dead_letters, ReadShareNumber(in, "dead_letters", INT64_MAX / 2));
  for (std::int64_t at = record.start; !in.done();) {
    LS_ASSIGN(const std::int64_t size, ReadShareNumber(in, "size", INT64_MAX - at));
    LS_ASSIGN(const std::int64_t state, ReadShareNumber(in, "state", static_cast<int>(ShareState::kExhausted)));
    LS_ASSIGN(const std::int64_t deliveries, ReadShareNumber(in, "deliveries", INT16_MAX - 1));
    if (size == 0) return in.Fail("a range is empty", "size");
    record.ranges.push_back({size, static_cast<ShareState>(state), static_cast<std::int16_t>(deliveries)});
    at += size;
  }
  return record;
}

Description DescribeShareRecord(ByteSpan value, std::string_view key) {
  constexpr std::array<std::string_view, 5> kStates = {"available", "done", "skipped", "rejected", "exhausted"};
  const Result<ShareRecord> record = DecodeShareRecord(value, key);
  Description description;
  description.damage = record.status();
  if (!record.ok()) return description;
  JsonValue ranges = JsonValue::Array();
  for (const ShareRecord::Range& range : record->ranges) {
    ranges.Append(JsonValue::Object()
                      .Add("size", JsonValue::Int(range.size))
                      .Add("state", JsonValue::String(kStates[static_cast<std::size_t>(range.state)]))
                      .Add("deliveries", JsonValue::Int(range.deliveries)));
  }
  description.fields.Add("holder", JsonValue::Int(record->holder))
      .Add("incarnation", JsonValue::Int(record->incarnation))
      .Add("start", JsonValue::Int(record->start))
      .Add("dead_letters", JsonValue::Int(record->dead_letters))
      .Add("ranges", std::move(ranges));
  return description;
}

}  // namespace lakestream
