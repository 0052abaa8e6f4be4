#pragma once

#include <string_view>

#include "log/writer/wal_name.h"
#include "objstore/object_store.h"

namespace lakestream {

/// A WAL object without entries. An unchanged deployment writes one in place of each automatic backup, so that a
/// restore of any release sees that it is alive.
inline constexpr std::string_view kSignOfLifeObject("\0\0\0\4\0\0\0\3", 8);

/// No object with an entry is as short.
inline bool IsSignOfLife(const ObjectInfo& object) {
  return object.size == kSignOfLifeObject.size() && IsWalObjectName(object.key);
}

}  // namespace lakestream
