#include "meta/postgres/packed_records.h"

#include "base/try.h"

namespace lakestream::postgres {
namespace {

constexpr std::size_t kKeyPartBytes = 20;

Status MalformedRow() { return Corrupt("PostgreSQL returned an unexpected row"); }

Result<std::string_view> TakeBytes(std::string_view& bytes, std::size_t size) {
  if (size > bytes.size()) return MalformedRow();
  const std::string_view taken = bytes.substr(0, size);
  bytes.remove_prefix(size);
  return taken;
}

Result<std::string_view> TakeSized(std::string_view& bytes) {
  LS_ASSIGN(const std::int64_t size, TakeNumber(bytes, 4));
  return TakeBytes(bytes, static_cast<std::size_t>(size));
}

bool TakeTag(std::string_view& bytes, char tag) {
  if (!bytes.starts_with(tag)) return false;
  bytes.remove_prefix(1);
  return true;
}

Result<std::string> TakeRowKey(std::string_view& bytes) {
  if (!TakeTag(bytes, 'K')) {
    LS_ASSIGN(const std::string_view whole, TakeSized(bytes));
    if (whole.empty()) return MalformedRow();
    return std::string(whole);
  }
  std::string key(1, '\0');
  key.reserve(1 + 3 * (kKeyPartBytes + 1));
  for (int part = 0; part < 3; ++part) {
    const std::size_t size = bytes.find('-');
    if (size > kKeyPartBytes) return MalformedRow();
    key.append(kKeyPartBytes - size, '0').append(bytes.substr(0, size + 1));
    bytes.remove_prefix(size + 1);
  }
  key.pop_back();
  return key;
}

}  // namespace

Result<std::int64_t> TakeNumber(std::string_view& bytes, std::size_t size) {
  LS_ASSIGN(const std::string_view taken, TakeBytes(bytes, size));
  std::uint64_t number = 0;
  for (const char byte : taken) number = number << 8 | static_cast<std::uint8_t>(byte);
  return static_cast<std::int64_t>(number);
}

Result<PackedRecord> TakePackedRecord(std::string_view& bytes) {
  PackedRecord record;
  if (TakeTag(bytes, 'S')) {
    LS_ASSIGN(record.session, TakeNumber(bytes, 8));
  }
  LS_ASSIGN(record.row_key, TakeRowKey(bytes));
  LS_ASSIGN(record.version, TakeNumber(bytes, 8));
  LS_ASSIGN(record.created_ms, TakeNumber(bytes, 8));
  LS_ASSIGN(record.value, TakeSized(bytes));
  return record;
}

}  // namespace lakestream::postgres
