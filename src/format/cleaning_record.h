#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "format/gateway_keys.h"
#include "lakestream/status.h"
#include "lakestream/types.h"

// The state of a log's compaction by key, which the code calls cleaning (docs/format/key-compaction.md).

namespace lakestream {

inline std::string CleaningKey(LogId log) { return GatewayLogKey(log, "cleaning"); }
bool IsCleaningKey(std::string_view key);

std::string SegmentName(LogId log, std::string_view uuid);
/// Nothing unless the last part of `key` is the name of a segment.
std::optional<LogId> LogOfSegment(std::string_view key);

/// An object with the surviving records of a range of offsets. It has at least one.
struct SegmentInfo {
  std::string name = {};  ///< in the stream's directory
  Offset first = Offset(0);
  Offset end = Offset(0);
  std::int64_t bytes = 0;  ///< of the object
  std::int64_t footer_bytes = 0;
  std::int64_t records = 0;
  std::int64_t payload_bytes = 0;
  std::int64_t max_timestamp = -1;  ///< of its records
  std::int64_t first_ms = 0;        ///< the append time of its first entry
  std::int64_t newest_ms = 0;       ///< the greatest append time
  std::optional<Offset> first_tombstone = std::nullopt;

  friend bool operator==(const SegmentInfo&, const SegmentInfo&) = default;
};

/// Readers have used segments for the offsets below `end` since `ms` at the latest.
struct CoverTime {
  Offset end;
  std::int64_t ms = 0;

  friend bool operator==(const CoverTime&, const CoverTime&) = default;
};

struct CleaningRecord {
  Offset end = Offset(0);        ///< the segments hold the survivors of all offsets below it
  Offset published = Offset(0);  ///< equals `end` once the start record covers that and the lists below include it
  // Of the entry at `end`.
  Offset next_end = Offset(0);
  std::int64_t next_ms = 0;
  std::int64_t log_bytes = 0;  ///< the log's cumulative size before it

  std::int64_t pass_ms = 0;                ///< when the last pass ended
  std::int64_t grace_ms = 0;               ///< how long after its cover time the log is trimmed
  std::vector<SegmentInfo> segments = {};  ///< ascending
  std::vector<CoverTime> trims = {};       ///< ascending; those that are not done
  std::vector<CoverTime> tombstones = {};  ///< ascending; a tombstone ages from the first that ends above it

  // The pass in progress. All are empty if there is none.
  std::string owner = {};  ///< its session
  std::string pass = {};   ///< a UUID
  std::vector<std::string> files = {};

  /// The segments and the files of the pass.
  std::vector<std::string> AllFiles() const;
  std::optional<Offset> FirstTombstone() const;
  friend bool operator==(const CleaningRecord&, const CleaningRecord&) = default;
};

std::string EncodeCleaningRecord(const CleaningRecord& record);
/// Errors: corrupt, unimplemented (written by a newer release).
Result<CleaningRecord> DecodeCleaningRecord(std::string_view value, std::string_view object);

}  // namespace lakestream
