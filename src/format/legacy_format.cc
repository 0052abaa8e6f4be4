#include "format/legacy_format.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <utility>

#include "base/parse_number.h"
#include "base/try.h"
#include "codec/byte_reader.h"

namespace lakestream {
namespace {

constexpr std::size_t kLegacyLengthBytes = 8;
constexpr std::size_t kLegacyTupleBytes = 32;
constexpr std::size_t kLegacyDigits = 20;
constexpr std::size_t kLegacyPositionAt = 2 * (kLegacyDigits + 1);
constexpr std::int64_t kLegacyMax = std::numeric_limits<std::int32_t>::max();

std::optional<std::int64_t> ParseLegacyNumber(std::string_view text) {
  return text.starts_with('-') ? std::nullopt : ParseNumber<std::int64_t>(text);
}

/// The zero-padded number at `at`, with the dash that follows it.
Result<std::int64_t> LegacyCountAt(std::string_view text, std::size_t at, std::int64_t min, std::string_view field,
                                   std::string_view object) {
  if (text.size() <= at + kLegacyDigits || text[at + kLegacyDigits] != '-') {
    return CorruptAt("legacy index value lacks a 20-digit number and a dash", object, field, at);
  }
  const std::optional<std::int64_t> number = ParseLegacyNumber(text.substr(at, kLegacyDigits));
  if (!number || *number < min || *number > kLegacyMax) {
    return CorruptAt("legacy index value has an invalid number", object, field, at);
  }
  return *number;
}

std::pair<LogId, std::int64_t> LegacyKeyOf(const LegacyWalEntry& entry) { return {entry.log, entry.entry_id}; }

Result<LegacyWalEntry> ReadLegacyTuple(ByteReader& reader, std::uint64_t region) {
  const std::uint64_t at = reader.offset();
  LS_ASSIGN(const std::int64_t log, reader.ReadInt64("log_id"));
  LS_ASSIGN(const std::int64_t entry_id, reader.ReadInt64("entry_id"));
  LS_ASSIGN(const std::int64_t offset, reader.ReadInt64("payload_offset"));
  LS_ASSIGN(const std::int64_t length, reader.ReadInt64("payload_length"));
  if (log < 0) return reader.Fail("log ID is negative", "log_id", at).With("log", log);
  if (entry_id < 0) return reader.Fail("entry ID is negative", "entry_id", at + 8).With("entry_id", entry_id);
  const auto limit = static_cast<std::int64_t>(std::min<std::uint64_t>(region, kLegacyMax));
  if (offset < 0 || length < 0 || offset > limit || length > limit - offset) {
    return reader.Fail("payload lies outside the payload region", "payload_offset", at + 16)
        .With("payload_offset", offset)
        .With("payload_length", length)
        .With("region", region);
  }
  return LegacyWalEntry{LogId(log), entry_id, static_cast<std::int32_t>(offset), static_cast<std::int32_t>(length)};
}

/// After an error the header holds the tuples before the damage.
Status ReadLegacyHeader(ByteSpan prefix, std::uint64_t object_size, std::string_view object, WalHeader* header) {
  LS_ASSIGN(header->header_size, LegacyWalHeaderSize(prefix, object_size, object));
  header->payload_size = object_size - header->header_size;
  if (prefix.size() < header->header_size) {
    return CorruptAt("index region is truncated", object, "index_region", prefix.size());
  }
  ByteReader reader(prefix.subspan(kLegacyLengthBytes, header->header_size - kLegacyLengthBytes), object,
                    kLegacyLengthBytes);
  std::vector<LegacyWalEntry>& entries = header->legacy;
  while (!reader.done()) {
    LS_ASSIGN(const LegacyWalEntry entry, ReadLegacyTuple(reader, header->payload_size));
    entries.push_back(entry);
  }
  std::ranges::sort(entries, {}, LegacyKeyOf);
  const auto twice = std::ranges::adjacent_find(entries, {}, LegacyKeyOf);
  if (twice == entries.end()) return OkStatus();
  return CorruptAt("entry is listed twice", object, "entry_id", kLegacyLengthBytes)
      .With("log", twice->log.value())
      .With("entry_id", twice->entry_id);
}

}  // namespace

bool LooksLikeLegacyIndexValue(ByteSpan value) { return !value.empty() && value[0] >= '0' && value[0] <= '9'; }

bool LooksLikeLegacyWalObject(ByteSpan first_bytes) {
  const Result<std::int64_t> length = ByteReader(first_bytes, "").ReadInt64("index_length");
  return length.ok() && *length > 0 && (*length >> 32) == 0 && *length % kLegacyTupleBytes == 0;
}

Result<EntryIndexValue> DecodeLegacyIndexValue(ByteSpan value, std::string_view object) {
  const std::string_view text = AsText(value);
  EntryIndexValue index;
  LS_ASSIGN(const std::int64_t records, LegacyCountAt(text, 0, 1, "message_count", object));
  LS_ASSIGN(index.entry_size_bytes, LegacyCountAt(text, kLegacyDigits + 1, 0, "entry_size_bytes", object));
  index.message_count = static_cast<std::int32_t>(records);
  index.entry_count = 1;

  // The location can contain dashes, so the trailing fields are split off from the right.
  std::string_view position = text.substr(kLegacyPositionAt);
  const bool parquet = position.ends_with("-PARQUET");
  index.version = parquet || position.ends_with("-RAW") ? 2 : 1;
  if (index.version == 2) position = position.substr(0, position.rfind('-'));
  index.file_type = parquet ? FileType::kParquet : FileType::kRaw;
  index.index_type = parquet ? IndexType::kCompact : IndexType::kNormal;
  const std::size_t dash = position.rfind('-');
  if (dash == std::string_view::npos || dash == 0) {
    return CorruptAt("legacy index value lacks a location or an entry ID", object, "location", kLegacyPositionAt);
  }
  const std::optional<std::int64_t> entry_id = ParseLegacyNumber(position.substr(dash + 1));
  if (!entry_id) {
    return CorruptAt("legacy index value has an invalid entry ID or file type", object, "entry_id",
                     kLegacyPositionAt + dash + 1);
  }
  index.offset_in_file = *entry_id;
  index.location = position.substr(0, dash);
  return index;
}

Result<std::uint64_t> LegacyWalHeaderSize(ByteSpan first_bytes, std::uint64_t object_size, std::string_view object) {
  ByteReader reader(first_bytes, object);
  LS_ASSIGN(const std::int64_t length, reader.ReadInt64("index_length"));
  if (length <= 0 || length > kLegacyMax || length % kLegacyTupleBytes != 0) {
    return reader.Fail("index length is invalid for a legacy wal object", "index_length", 0)
        .With("index_length", length);
  }
  const std::uint64_t header_size = kLegacyLengthBytes + static_cast<std::uint64_t>(length);
  if (header_size > object_size) {
    return reader.Fail("index region ends beyond the object", "index_length", 0)
        .With("index_length", length)
        .With("object_size", object_size);
  }
  return header_size;
}

Result<WalHeader> DecodeLegacyWalHeader(ByteSpan prefix, std::uint64_t object_size, std::string_view object) {
  WalHeader header;
  LS_TRY(ReadLegacyHeader(prefix, object_size, object, &header));
  return header;
}

const LegacyWalEntry* FindLegacyEntry(const WalHeader& header, LogId log, std::int64_t entry_id) {
  const std::pair<LogId, std::int64_t> key(log, entry_id);
  const auto at = std::ranges::lower_bound(header.legacy, key, {}, LegacyKeyOf);
  return at != header.legacy.end() && LegacyKeyOf(*at) == key ? &*at : nullptr;
}

Description DescribeLegacyIndexValue(ByteSpan value, std::string_view object) {
  Description description;
  const auto index = DecodeLegacyIndexValue(value, object);
  description.damage = index.status();
  if (!index.ok()) return description;
  description.fields.Add("version", JsonValue::Int(index->version))
      .Add("message_count", JsonValue::Int(index->message_count))
      .Add("entry_size_bytes", JsonValue::Int(index->entry_size_bytes))
      .AddBytes("location", index->location)
      .Add("entry_id", JsonValue::Int(index->offset_in_file))
      .Add("file_type", JsonValue::String(index->file_type == FileType::kRaw ? "RAW" : "PARQUET"));
  return description;
}

Description DescribeLegacyWalObject(ByteSpan prefix, std::uint64_t object_size, std::string_view object) {
  WalHeader header;
  Description description;
  description.damage = ReadLegacyHeader(prefix, object_size, object, &header);
  const auto size = [](std::uint64_t bytes) { return JsonValue::Int(static_cast<std::int64_t>(bytes)); };
  JsonValue& fields = description.fields;
  fields.Add("object_size", size(object_size)).Add("layout", JsonValue::String("versions 1 and 2"));
  if (header.header_size > 0) {
    fields.Add("index_length", size(header.header_size - kLegacyLengthBytes))
        .Add("payload_region_offset", size(header.header_size))
        .Add("payload_region_size", size(header.payload_size));
  }
  JsonValue entries = JsonValue::Array();
  for (const LegacyWalEntry& entry : header.legacy) {
    JsonValue item = JsonValue::Object();
    item.Add("log_id", JsonValue::Int(entry.log.value()))
        .Add("entry_id", JsonValue::Int(entry.entry_id))
        .Add("payload_offset", JsonValue::Int(entry.payload_offset))
        .Add("payload_length", JsonValue::Int(entry.payload_size));
    entries.Append(std::move(item));
  }
  fields.Add("entries", std::move(entries));
  return description;
}

}  // namespace lakestream
