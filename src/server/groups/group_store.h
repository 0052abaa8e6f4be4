#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "meta/metadata_store.h"
#include "runtime/runtime.h"
#include "server/groups/group.h"

namespace lakestream::server::groups {

/// Groups are divided among this many slots, each with one coordinator. Stored keys depend on it.
inline constexpr int kSlots = 32;

/// Where a group is stored. It is a hash, so that no group ID can shape a key.
struct GroupKey {
  int slot = 0;
  std::string digest;

  static GroupKey Of(std::string_view group_id);
};

/// The partition of all of a slot's records.
Partition SlotPartition(int slot);
/// The ephemeral record of the slot's coordinator.
std::string ClaimKey(int slot);

/// Numbers a group's records: pages from 0, and this for its membership.
inline constexpr std::int32_t kMembershipRecord = -1;
/// The version of each of a group's records that exists.
using RecordVersions = std::map<std::int32_t, std::int64_t>;

struct StoredGroup {
  Group group;
  RecordVersions versions;
  /// Set if a record cannot be decoded. The group then appears empty, and should only be deleted.
  Status damage;
};

/// The new body of each record to write, or nothing to delete it.
using RecordWrites = std::map<std::int32_t, std::optional<std::string>>;

/// Reads and writes groups in the metadata store. Thread safety: any thread.
class GroupStore {
 public:
  GroupStore(Runtime& runtime, MetadataStore& metadata) : runtime_(runtime), metadata_(metadata) {}

  /// A group that is not stored is no error: it does not exist(). Errors: the store's.
  Task<Result<StoredGroup>> Load(OpContext context, GroupKey key) const;

  /// Each write is conditional on `versions`, which it updates, and is refused once `session` may have ended. The
  /// writes are not atomic: after an error, load the group again. Errors: invalid_argument (too large; nothing was
  /// written), precondition_failed or already_exists (someone else wrote), fenced, and the store's.
  Task<Status> Write(OpContext context, GroupKey key, RecordWrites writes, RecordVersions& versions,
                     std::shared_ptr<MetadataSession> session) const;

  using Visitor = std::function<void(const std::string& id, const Group& group)>;
  /// Visits the slot's groups, without their offsets. Records that cannot be decoded are logged and skipped.
  /// Each store call has `timeout`. Errors: the store's.
  Task<Status> Scan(OpContext context, Duration timeout, int slot, Visitor visit) const;

 private:
  using RecordValues = std::map<std::int32_t, std::optional<Buffer>>;

  Task<Status> WriteAll(OpContext context, const GroupKey& key, RecordValues writes, RecordVersions& versions,
                        const WriteGuard& guard) const;
  /// Returns the new version, or nothing if the record is now absent.
  Task<Result<std::optional<std::int64_t>>> WriteOne(OpContext context, const GroupKey& key, std::int32_t record,
                                                     std::optional<Buffer> value, std::optional<std::int64_t> version,
                                                     WriteGuard guard) const;

  Runtime& runtime_;
  MetadataStore& metadata_;
};

}  // namespace lakestream::server::groups
