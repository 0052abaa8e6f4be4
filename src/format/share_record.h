#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "format/description.h"
#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "lakestream/types.h"

// A share group's progress in one partition (docs/format/share-groups.md).

namespace lakestream {

enum class ShareState : std::uint8_t {
  kAvailable,
  kDone,
  kSkipped,    ///< the offsets have no record to deliver
  kRejected,   ///< by a consumer; waits for its dead letter
  kExhausted,  ///< has reached the delivery limit; waits for its dead letter
  kAcquired,   ///< never stored
};

inline bool IsFinished(ShareState state) { return state == ShareState::kDone || state == ShareState::kSkipped; }
inline bool AwaitsDeadLetter(ShareState state) {
  return state == ShareState::kRejected || state == ShareState::kExhausted;
}

struct ShareRecord {
  struct Range {
    std::int64_t size = 0;
    ShareState state = ShareState::kAvailable;
    std::int16_t deliveries = 0;
    friend bool operator==(const Range&, const Range&) = default;
  };

  std::int64_t holder = 0;       ///< the token of the leader that may write it; 0 if there is none
  std::int64_t incarnation = 0;  ///< of the group's subscription to the topic
  std::int64_t start = 0;        ///< every offset below it is finished
  std::int64_t dead_letters = 0;
  std::vector<Range> ranges = {};  ///< consecutive, from `start`; later offsets are available

  /// The offsets from `log_start` to `log_end` that are not finished.
  std::int64_t Lag(std::int64_t log_start, std::int64_t log_end) const;
  friend bool operator==(const ShareRecord&, const ShareRecord&) = default;
};

/// It lives in the log's partition. `digest` is that of the group ID.
std::string ShareKey(LogId log, std::string_view digest);
bool IsShareKey(std::string_view key);

Buffer EncodeShareRecord(const ShareRecord& record);
/// Errors: corrupt, unimplemented (a later version).
Result<ShareRecord> DecodeShareRecord(ByteSpan value, std::string_view key);
Description DescribeShareRecord(ByteSpan value, std::string_view key);

}  // namespace lakestream
