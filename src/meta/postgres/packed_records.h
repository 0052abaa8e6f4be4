// The form in which PostgreSQL sends records (docs/format/postgres.md).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "lakestream/status.h"

namespace lakestream::postgres {

/// SQL that packs the columns key, value, version, created_ms and session. A key that has the shape of an index key
/// loses the leading zeros of its parts. That can be undone whatever its other bytes are, so damage stays visible.
inline constexpr std::string_view kPackRecord = R"sql((
  coalesce('S' || int8send(session), '') || case
    when key like '_____________________-____________________-____________________' and key not like '%-%-%-%'
      and key < decode('01', 'hex')
    then 'K' || btrim(substr(key, 2, 21), '0') || btrim(substr(key, 23, 21), '0') || btrim(substr(key, 44) || '-', '0')
    else int4send(length(key)) || key end
  || int8send(version) || int8send(created_ms) || int4send(length(value)) || value))sql";

struct PackedRecord {
  std::string row_key;  ///< not empty
  std::string_view value;
  std::int64_t version = 0;
  std::int64_t created_ms = 0;
  std::optional<std::int64_t> session;
};

/// Removes the first record from `bytes`. Errors: corrupt.
Result<PackedRecord> TakePackedRecord(std::string_view& bytes);

/// Removes a big-endian number of `size` bytes, at most 8. Errors: corrupt.
Result<std::int64_t> TakeNumber(std::string_view& bytes, std::size_t size);

}  // namespace lakestream::postgres
