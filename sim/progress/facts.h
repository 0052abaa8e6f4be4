#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "log/fields/log_fields.h"
#include "log/obstacles/obstacles.h"
#include "sim/progress/story.h"

namespace lakestream::progress {

/// What the clients have done, and what the stores hold at the end of a step.
struct Facts {
  struct Log {
    std::string topic;
    bool expires = false;
    bool keyed = false;
    std::vector<Duration> appends;  ///< by offset
    std::int64_t bytes = 0;
    std::int64_t trim_marker = 0;
  };
  struct Object {
    std::int64_t bytes = 0;
    Duration written{};
    std::uint64_t hash = 0;  ///< as in a pin
  };
  struct Backup {
    Duration made{};
    std::vector<std::uint64_t> hashes;  ///< of the objects that it references, ascending
  };

  Duration now{};
  std::map<LogId, Log> logs;  ///< without those of deleted topics
  std::int64_t appended_bytes = 0;
  std::map<std::string, Object> objects;  ///< by "wal/KEY" or "compacted/KEY"
  std::vector<std::string> deleted;       ///< in this step
  std::vector<const StoredIndex*> index;  ///< with the true value of the damaged record
  std::vector<std::uint64_t> referenced;  ///< by any record, ascending
  std::map<std::string, Backup> backups;  ///< by pin
  std::vector<ObstacleGroup> obstacles;   ///< as doctor would read them

  bool schema_missing = false;  ///< the metadata store's address leads to an empty database
  std::string locked_object;
  std::string locked_file;  ///< a key of the compacted root that cannot be deleted
  std::string damaged_key;
  LogId damaged_log;
  std::int64_t wal_bytes_read = 0;  ///< by maintenance
  Duration restarted{};
  std::vector<Duration> interrupted_collections;
};

}  // namespace lakestream::progress
