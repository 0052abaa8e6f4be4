#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "lakestream/types.h"
#include "meta/metadata_store.h"
#include "objstore/object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// Finds the logs that must be compacted early to free a local disk (docs/adr/0027):
///  - those that keep a WAL object alive which also holds deleted or trimmed entries, if those bytes are worth the
///    small files;
///  - while the index references too many WAL objects, those that reference the most.
/// A wrong result only changes when a log is compacted. Thread safety: none.
class WalSurvey {
 public:
  static constexpr std::int64_t kMaxReferencedObjects = 100'000;

  /// The references outlive this. A log that keeps `max_dead_bytes` on the disk is due however many files it has.
  WalSurvey(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, std::int64_t max_dead_bytes,
            std::int64_t max_objects = kMaxReferencedObjects)
      : runtime_(runtime), meta_(meta), wal_(wal), max_dead_bytes_(max_dead_bytes), max_objects_(max_objects) {}

  /// Scans the index. Returns those logs, each with the creation time of the last record to compact. With
  /// `disk_is_tight`, returns all logs that reference WAL objects.
  Task<Result<std::map<LogId, std::int64_t>>> Run(OpContext context, std::int64_t now_ms, bool disk_is_tight = false);

 private:
  struct Scan;
  /// The logs in an object, each with its payload bytes.
  using Sections = std::vector<std::pair<LogId, std::int64_t>>;

  Task<Result<Sections>> ReadSections(OpContext context, std::string object, std::int64_t payload_bytes);

  Runtime& runtime_;
  MetadataStore& meta_;
  ObjectStore& wal_;
  const std::int64_t max_dead_bytes_;
  const std::int64_t max_objects_;
  /// Of each shared object that the last run examined, so that an object is read only once.
  std::unordered_map<std::string, Sections> sections_of_;
};

}  // namespace lakestream
