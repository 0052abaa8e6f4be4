#include "server/groups/offsets_cache.h"

#include <algorithm>

#include "base/try.h"
#include "server/groups/group_slot.h"

namespace lakestream::server::groups {
namespace {

/// For each of the 32 slots. Further groups are read each time.
constexpr std::size_t kMaxCachedOffsetBytes = std::size_t{1} << 20U;
constexpr std::size_t kMaxCachedGroupKeys = 4000;
constexpr std::size_t kCachedGroupBytes = 384;

std::size_t CachedBytes(const GroupOffsets& group) {
  return kCachedGroupBytes + group.id.size() + (group.offsets.size() * sizeof(GroupOffsets::Committed)) +
         (group.shared.size() * sizeof(GroupOffsets::Shared));
}

/// No later than Group::Expire would remove an offset or the group.
std::int64_t EarliestExpiry(const Group& group, Duration retention) {
  if (group.share() != nullptr && !group.share()->state().topics.empty()) return INT64_MAX;
  std::int64_t earliest = group.offsets().empty() && group.size() == 0 ? 0 : INT64_MAX;
  const std::int64_t emptied_ms = group.size() == 0 ? group.changed_ms() : 0;
  group.offsets().ForEach([&](const TopicPartition& /*partition*/, const CommittedOffset& offset) {
    const std::int64_t by_age = std::max(offset.commit_ms, emptied_ms) + ToMillis(retention);
    earliest = std::min(earliest, offset.expire_ms >= 0 ? offset.expire_ms : by_age);
  });
  return earliest;
}

}  // namespace

void OffsetsCache::Forget(const std::string& digest, bool listed) {
  const MutexLock lock(mutex_);
  if (listed) {
    keys_ = nullptr;
    ++listings_;
  }
  const auto entry = entries_.extract(digest);
  if (entry && entry.mapped().offsets != nullptr) bytes_ -= CachedBytes(*entry.mapped().offsets);
}

Task<Result<OffsetsCache::KeysPtr>> OffsetsCache::Keys(OpContext context) {
  std::uint64_t listing = 0;
  {
    const MutexLock lock(mutex_);
    if (keys_ != nullptr) co_return keys_;
    listing = listings_;
  }
  const OpContext call = context.WithDeadline(context_.runtime.Now() + kStoreTimeout);
  LS_CO_ASSIGN(std::vector<GroupKey> listed, co_await context_.store.ListKeys(call, slot_));
  KeysPtr keys = std::make_shared<const std::vector<GroupKey>>(std::move(listed));
  const MutexLock lock(mutex_);
  if (listing == listings_ && keys->size() <= kMaxCachedGroupKeys) keys_ = keys;
  co_return keys;
}

Task<Result<OffsetsCache::OffsetsPtr>> OffsetsCache::Load(OpContext context, GroupKey key) {
  GroupMemory& memory = context_.memory;
  GroupMemory::Charge charge(memory, "", GroupMemory::Charge::Kind::kResponse);
  GroupReadAccount account;
  account.room = [&](std::ptrdiff_t bytes) { return memory.Add(charge, bytes) == GroupMemory::Verdict::kAdded; };
  const OpContext call = context.WithDeadline(context_.runtime.Now() + kStoreTimeout);
  Result<StoredGroup> stored = co_await context_.store.Load(call, key, account);
  if (stored.status().code() == StatusCode::kResourceExhausted) co_return OffsetsPtr();
  LS_CO_TRY(stored.status());
  if (!stored->group.exists() || !stored->damage.ok()) co_return OffsetsPtr();
  GroupOffsets group{std::move(stored->id), std::move(key.digest)};
  group.offsets.reserve(stored->group.offsets().size());
  stored->group.offsets().ForEach([&group](const TopicPartition& at, const CommittedOffset& committed) {
    group.offsets.push_back({at.topic, at.partition, committed.offset});
  });
  if (const ShareGroup* const share = stored->group.share()) {
    for (const auto& [id, topic] : share->state().topics) group.shared.push_back({id, topic.incarnation});
  }
  group.members = stored->group.size();
  group.expires_ms = EarliestExpiry(stored->group, context_.config.retention);
  co_return std::make_shared<const GroupOffsets>(std::move(group));
}

Task<Result<OffsetsCache::OffsetsPtr>> OffsetsCache::Get(OpContext context, GroupKey key) {
  std::uint64_t read = 0;
  {
    const MutexLock lock(mutex_);
    Entry& entry = entries_[key.digest];
    if (entry.offsets != nullptr) co_return entry.offsets;
    read = entry.read = ++reads_;
  }
  Result<OffsetsPtr> loaded = co_await Load(std::move(context), key);
  const MutexLock lock(mutex_);
  const auto entry = entries_.find(key.digest);
  if (entry == entries_.end() || entry->second.read != read) co_return loaded;
  if (loaded.ok() && *loaded != nullptr && bytes_ + CachedBytes(**loaded) <= kMaxCachedOffsetBytes) {
    bytes_ += CachedBytes(**loaded);
    entry->second.offsets = *loaded;
  } else {
    entries_.erase(entry);
  }
  co_return loaded;
}

Task<Status> OffsetsCache::Visit(OpContext context, const Visitor& visit) {
  LS_CO_ASSIGN(const KeysPtr keys, co_await Keys(context));
  for (const GroupKey& key : *keys) {
    LS_CO_ASSIGN(const OffsetsPtr group, co_await Get(context, key));
    if (group != nullptr) LS_CO_TRY(co_await visit(*group));
    co_await Yield(context_.runtime);
  }
  co_return OkStatus();
}

}  // namespace lakestream::server::groups
