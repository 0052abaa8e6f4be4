#pragma once

#include <string>
#include <string_view>

#include "meta/metadata_store.h"

namespace lakestream {

/// The keys of staged records are this prefix and a name without "/". Only a sequenced put creates such a record.
/// Get, List, Scan and DeleteRange reach it in StagedPartition(), with both bounds of a range behind the prefix.
/// A store may keep these records apart, so that no other lookup or range need find them (docs/adr/0054).
inline constexpr std::string_view kStagedKeyPrefix = "/lakestream/staged/";

inline Partition StagedPartition() { return Partition::Named("staged"); }

/// A small WAL object that is stored in the commit of its index records.
struct StagedRecord {
  std::string key;
  Buffer value;
};

}  // namespace lakestream
