// What a hard trim and the garbage collector must agree on, so that one can leave a file to the other.
#pragma once

#include <algorithm>
#include <string_view>

#include "lakestream/status.h"

namespace lakestream {

inline constexpr std::string_view kOwnFilePrefix = "lks-";
inline constexpr std::string_view kUrsaFilePrefix = "ursa-";

/// Whether `name` is {prefix}{uuid}.parquet or .index.
inline bool IsCompactedFileName(std::string_view name, std::string_view prefix) {
  constexpr std::string_view kForm = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
  if (!name.starts_with(prefix) || (!name.ends_with(".parquet") && !name.ends_with(".index"))) return false;
  name.remove_prefix(prefix.size());
  return std::ranges::equal(name.substr(0, name.rfind('.')), kForm, [](char c, char form) {
    return form == 'x' ? (c >= '0' && c <= '9') || (c >= 'a' && c <= 'f') : c == form;
  });
}

/// Whether the collector recognizes this key of the compacted root by its name alone: a file of this project, two
/// directories deep.
inline bool IsCollectableFile(std::string_view key) {
  return std::ranges::count(key, '/') == 2 && IsCompactedFileName(key.substr(key.rfind('/') + 1), kOwnFilePrefix);
}

/// Whether the store itself refused a deletion, as it does under a lock. An outage is no refusal, and neither is the
/// error of a process that has lost the root.
inline bool IsRefusedDeletion(const Status& status) {
  const StatusCode code = status.code();
  return code == StatusCode::kPermissionDenied || code == StatusCode::kInvalidArgument ||
         code == StatusCode::kAlreadyExists;
}

}  // namespace lakestream
