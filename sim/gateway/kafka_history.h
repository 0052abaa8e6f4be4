#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "sim/history.h"

namespace lakestream::sim {

/// A record at an offset. Each producer numbers its records from 0, and writes to one partition.
struct KafkaRecord {
  std::int32_t partition = 0;
  std::int64_t offset = 0;
  int producer = 0;
  std::int64_t number = 0;
  friend bool operator==(const KafkaRecord&, const KafkaRecord&) = default;
};

/// An OffsetCommit or OffsetFetch that has ended. A group has one client, which makes one call at a time.
struct OffsetCall {
  enum class Kind : std::uint8_t {
    kCommitted,
    kFailed,      ///< the response had an error
    kUnanswered,  ///< the request may be handled at any later time
    kFetched,
  };
  Kind kind = Kind::kCommitted;
  std::string group;
  std::int64_t offset = -1;
};

/// What the Kafka clients of a run saw.
struct KafkaHistory {
  struct Line {
    Place place = 0;
    std::string text;
  };

  std::vector<KafkaRecord> acknowledged;
  std::vector<KafkaRecord> consumed;
  std::vector<KafkaRecord> final_records;  ///< by partition and offset
  std::vector<OffsetCall> offset_calls;
  std::vector<std::string> fatal_errors;  ///< that would stop a real producer
  std::vector<Line> trace;
};

}  // namespace lakestream::sim
