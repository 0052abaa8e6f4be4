#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "server/groups/group.h"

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

struct PageRecord {
  std::int64_t owner_epoch = 0;  ///< the version of the writer's claim, which orders the owners of a slot
  OffsetPage offsets;
};

std::string EncodeGroupBody(const std::string& id, const Group& group);
std::string EncodePageBody(std::int64_t owner_epoch, const OffsetPage& offsets);
/// Errors: invalid_argument if the record is too large.
Result<Buffer> SealRecord(const std::string& body);

/// Errors: corrupt, also for a later format version.
Result<GroupRecord> DecodeGroupRecord(const Buffer& value);
Result<PageRecord> DecodePageRecord(const Buffer& value);

}  // namespace lakestream::server::groups
