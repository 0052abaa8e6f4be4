#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/mutex.h"
#include "server/group_state/group_store.h"
#include "server/groups/group_offsets.h"

namespace lakestream::server::groups {

struct SlotContext;

/// Spares the measurement of lag and the expiry of offsets from reading a slot's idle groups again and again. It is
/// valid while its owner is the slot's only writer. Thread safety: any thread.
class OffsetsCache {
 public:
  using Visitor = std::function<Task<Status>(const GroupOffsets&)>;

  OffsetsCache(SlotContext& context, int slot) : context_(context), slot_(slot) {}

  /// Visits each stored group that can be decoded and for which there is memory. Errors: those of `visit`, and the
  /// store's.
  Task<Status> Visit(OpContext context, const Visitor& visit);
  /// Call it after each write of the group, whatever its result. `listed`: the group may have been created or deleted.
  void Forget(const std::string& digest, bool listed);

 private:
  using OffsetsPtr = std::shared_ptr<const GroupOffsets>;
  using KeysPtr = std::shared_ptr<const std::vector<GroupKey>>;

  struct Entry {
    OffsetsPtr offsets;
    std::uint64_t read = 0;  ///< identifies the read that may fill it
  };

  Task<Result<KeysPtr>> Keys(OpContext context);
  /// The offsets of one or more of the first keys. Null stands for a group that is left out.
  Task<Result<std::vector<OffsetsPtr>>> Get(OpContext context, std::span<const GroupKey> keys);
  Task<Result<std::vector<OffsetsPtr>>> Load(OpContext context, std::span<const GroupKey> keys);

  SlotContext& context_;
  const int slot_;
  Mutex mutex_;
  KeysPtr keys_ LS_GUARDED_BY(mutex_);
  std::uint64_t listings_ LS_GUARDED_BY(mutex_) = 0;  ///< grows when `keys_` is outdated
  std::uint64_t reads_ LS_GUARDED_BY(mutex_) = 0;
  std::unordered_map<std::string, Entry> entries_ LS_GUARDED_BY(mutex_);
  std::size_t bytes_ LS_GUARDED_BY(mutex_) = 0;
};

}  // namespace lakestream::server::groups
