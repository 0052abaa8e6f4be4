#pragma once

#include <cstdint>
#include <map>
#include <vector>

namespace lakestream::sim {

/// A record of a compacted topic. Its timestamp is its place in KeyHistory::written.
struct KeyedRecord {
  enum class Fate : std::uint8_t { kUnknown, kCommitted, kAborted };
  std::int32_t partition = 0;
  int key = 0;
  bool tombstone = false;
  std::int64_t offset = -1;  ///< once it is acknowledged
  Fate fate = Fate::kUnknown;
  bool open = false;      ///< it is in a transaction whose commit has not been requested
  bool repeated = false;  ///< its batch was sent again, so the topic may have it twice
};

/// What a committed reader got from the log start to the last stable offset.
struct KeyReplay {
  struct Seen {
    std::int64_t offset = 0;
    std::int64_t place = 0;
  };
  std::int32_t partition = 0;
  std::vector<Seen> records;
  std::int64_t end = 0;
  std::int64_t deleted_below = 0;  ///< the highest offset that DeleteRecords had been sent by its end
  bool slow = false;               ///< it took longer than delete.retention.ms, so it may have missed tombstones
  bool at_rest = false;
};

struct KeyHistory {
  std::vector<KeyedRecord> written;
  std::vector<KeyReplay> replays;
  std::map<std::int32_t, std::int64_t> deleted_below;  ///< by partition
};

}  // namespace lakestream::sim
