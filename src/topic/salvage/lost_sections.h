#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <unordered_set>
#include <vector>

#include "format/collection_holds.h"
#include "meta/metadata_store.h"
#include "objstore/object_store.h"

namespace lakestream {

/// The WAL objects and packs whose names lie in the window, in the order of their names.
Task<Result<std::vector<std::string>>> ListObjectsOfWindow(ObjectStore& wal, OpContext context, SalvageWindow window);

/// Which sections of some objects an index record references. Reads each log's index once. A section that has been
/// repacked since counts as lost, which costs a duplicate.
class SectionReferences {
 public:
  SectionReferences(MetadataStore& meta, const std::vector<std::string>& objects)
      : meta_(meta), objects_(objects.begin(), objects.end()) {}

  /// False also for a log that was being deleted, whose records nobody wants back.
  Task<Result<bool>> IsLost(OpContext context, LogId log, std::string location);

 private:
  struct OfLog {
    bool deleted = false;
    std::unordered_set<std::size_t> locations;  ///< hashed
  };
  Task<Result<OfLog>> Load(OpContext context, LogId log);

  MetadataStore& meta_;
  const std::set<std::string, std::less<>> objects_;
  std::map<LogId, OfLog> logs_;
};

}  // namespace lakestream
