#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "server/group_state/group.h"

// The stored form of groups and offsets (docs/format/groups.md). A record's body is encoded under the group's lock,
// and sealed, which may compress it, outside.

namespace lakestream::server::groups {

/// Leaves room below the 4 MiB that the metadata store accepts.
inline constexpr std::size_t kMaxRecordBytes = std::size_t{3} << 20U;
inline constexpr std::size_t kMaxRecordBodyBytes = std::size_t{64} << 20U;

struct GroupRecord {
  std::string id;
  Group group;  ///< without offsets
};

/// What listings need to know of a group.
struct GroupSummary {
  std::string id;
  std::string protocol_type;
  std::string_view type;
  std::string_view state;
  std::size_t members = 0;
};

/// Asks for memory, or gives it back if `bytes` is negative. Returns whether it is granted. Null grants everything.
using Room = std::function<bool(std::ptrdiff_t bytes)>;

struct PageRecord {
  std::int64_t owner_epoch = 0;  ///< the version of the writer's claim, which orders the owners of a slot
  OffsetPage offsets;
};

std::string EncodeGroupBody(const std::string& id, const Group& group);
std::string EncodePageBody(std::int64_t owner_epoch, const OffsetPage& offsets);
/// Errors: invalid_argument if the record is too large.
Result<Buffer> SealRecord(const std::string& body);

/// Decoding such a record can take kMaxRecordBodyBytes for a moment, and the time to fill them.
bool IsCompressed(const Buffer& value);

/// These ask `room` for the memory of the result as it grows. Errors: corrupt, also for a later format version;
/// resource_exhausted.
Result<GroupRecord> DecodeGroupRecord(const Buffer& value, const Room& room = nullptr);
Result<PageRecord> DecodePageRecord(const Buffer& value, const Room& room = nullptr);
/// Holds one member at a time, and may not notice damage to the members.
Result<GroupSummary> DecodeGroupSummary(const Buffer& value);

}  // namespace lakestream::server::groups
