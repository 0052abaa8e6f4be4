#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "kafka/protocol/uuid.h"

namespace lakestream::server {

/// A group's committed offsets, as they are stored.
struct GroupOffsets {
  struct Committed {
    kafka::protocol::Uuid topic;
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    std::int64_t commit_ms = 0;
  };

  /// A topic of a share group, whose progress is stored with the partitions.
  struct Shared {
    kafka::protocol::Uuid topic;
    std::int64_t incarnation = 0;
    std::int32_t first_partitions = 0;
  };

  std::string id;
  std::string digest;  ///< of the ID, in hexadecimal
  std::vector<Committed> offsets = {};
  std::vector<Shared> shared = {};
  std::set<kafka::protocol::Uuid> subscribed = {};  ///< by a member
  std::size_t members = 0;
  std::int64_t changed_ms = 0;  ///< of its last change of members
  std::int64_t used_ms = 0;     ///< of its last commit or change of members
  /// Time alone expires nothing of the group before this.
  std::int64_t expires_ms = 0;
};

}  // namespace lakestream::server
