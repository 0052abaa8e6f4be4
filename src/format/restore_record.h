#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

#include "format/log_records.h"

// The value under kRestoreKey (docs/format/transactions.md).

namespace lakestream {

inline std::string EncodeRestoreRecord(const std::string& uuid, std::int64_t time_ms) {
  return uuid + " " + std::to_string(time_ms);
}

/// In milliseconds since the Unix epoch; 0 if the value has no time.
inline std::int64_t TimeOfRestore(std::string_view value) {
  const std::size_t space = value.find(' ');
  return space == std::string_view::npos ? 0 : ParseDecimal(value.substr(space + 1)).value_or(0);
}

/// Clients cache schemas by ID, so the IDs that were assigned after the backup must not be assigned again. Nothing
/// records how many there were, but there were fewer than the seconds since 2026 began. Returns 1 if the value has no
/// time, as that of an earlier release.
inline std::int64_t FirstSchemaIdAfterRestore(std::string_view value) {
  constexpr std::int64_t kStartOf2026 = 1'767'225'600;
  constexpr std::int64_t kMaxFirstId = 2'000'000'000;
  const std::int64_t seconds = TimeOfRestore(value) / 1000;
  return std::clamp<std::int64_t>(seconds - kStartOf2026, 1, kMaxFirstId);
}

}  // namespace lakestream
