#pragma once

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

namespace lakestream {

/// Null, a number (also a boolean, a date or a time), or bytes.
using PartitionValue = std::variant<std::monostate, std::int64_t, std::string>;
/// One value for each field of a partition spec.
using PartitionKey = std::vector<PartitionValue>;

/// One field of a partition spec, for a column that exists.
struct PartitionSource {
  enum class Transform : std::uint8_t { kIdentity, kBucket, kTruncate, kYear, kMonth, kDay, kHour };

  int field_id = 0;  ///< Of the column.
  Transform transform = Transform::kIdentity;
  std::int64_t width = 0;  ///< Of kBucket and kTruncate.
};

}  // namespace lakestream
