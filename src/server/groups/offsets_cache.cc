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
constexpr std::size_t kCachedTopicBytes = 64;
/// With one page of offsets each, they fit in one page of a scan.
constexpr std::size_t kGroupsPerRead = 48;

std::size_t CachedBytes(const GroupOffsets& group) {
  return kCachedGroupBytes + group.id.size() + (group.offsets.size() * sizeof(GroupOffsets::Committed)) +
         (group.shared.size() * sizeof(GroupOffsets::Shared)) + (group.subscribed.size() * kCachedTopicBytes);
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

std::shared_ptr<const GroupOffsets> OffsetsOf(const GroupKey& key, const StoredGroup& stored,
                                              const SlotContext& context) {
  if (!stored.group.exists() || !stored.damage.ok()) return nullptr;
  GroupOffsets group{stored.id, key.digest};
  group.used_ms = group.changed_ms = stored.group.changed_ms();
  for (const std::string& name : stored.group.SubscribedTopics().value_or(std::set<std::string>())) {
    if (const TopicPtr topic = context.topics.Find(name)) group.subscribed.insert(topic->id);
  }
  group.offsets.reserve(stored.group.offsets().size());
  stored.group.offsets().ForEach([&](const TopicPartition& at, const CommittedOffset& committed) {
    group.offsets.push_back({at.topic, at.partition, committed.offset, committed.commit_ms});
    group.used_ms = std::max(group.used_ms, committed.commit_ms);
  });
  if (const ShareGroup* const share = stored.group.share()) {
    for (const auto& [id, topic] : share->state().topics)
      group.shared.push_back({id, topic.incarnation, topic.first_partitions});
  }
  group.members = stored.group.size();
  group.expires_ms = EarliestExpiry(stored.group, context.config.retention);
  return std::make_shared<const GroupOffsets>(std::move(group));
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

Task<Result<std::vector<OffsetsCache::OffsetsPtr>>> OffsetsCache::Load(OpContext context,
                                                                       std::span<const GroupKey> keys) {
  GroupMemory& memory = context_.memory;
  GroupMemory::Charge charge(memory, "", GroupMemory::Charge::Kind::kResponse);
  GroupReadAccount account;
  account.room = [&](std::ptrdiff_t bytes) { return memory.Add(charge, bytes) == GroupMemory::Verdict::kAdded; };
  const OpContext call = context.WithDeadline(context_.runtime.Now() + kStoreTimeout);
  std::vector<OffsetsPtr> groups;
  if (keys.size() == 1) {
    const Result<StoredGroup> stored = co_await context_.store.Load(call, keys.front(), account);
    if (stored.status().code() != StatusCode::kResourceExhausted) LS_CO_TRY(stored.status());
    groups.push_back(stored.ok() ? OffsetsOf(keys.front(), *stored, context_) : nullptr);
    co_return groups;
  }
  const Result<std::vector<StoredGroup>> run = co_await context_.store.LoadRun(call, keys, account);
  if (run.status().code() == StatusCode::kResourceExhausted) co_return groups;
  LS_CO_TRY(run.status());
  for (const StoredGroup& stored : *run) {
    groups.push_back(OffsetsOf(keys[groups.size()], stored, context_));
  }
  co_return groups;
}

Task<Result<std::vector<OffsetsCache::OffsetsPtr>>> OffsetsCache::Get(OpContext context,
                                                                      std::span<const GroupKey> keys) {
  std::uint64_t read = 0;
  {
    const MutexLock lock(mutex_);
    read = ++reads_;
    for (std::size_t i = 0; i < keys.size(); ++i) {
      Entry& entry = entries_[keys[i].digest];
      if (entry.offsets == nullptr) {
        entry.read = read;
      } else if (i == 0) {
        co_return std::vector<OffsetsPtr>(1, entry.offsets);
      } else {
        keys = keys.first(i);
      }
    }
  }
  Result<std::vector<OffsetsPtr>> loaded = co_await Load(context, keys);
  if (loaded.ok() && loaded->empty()) loaded = co_await Load(context, keys.first(1));
  const MutexLock lock(mutex_);
  for (std::size_t i = 0; i < keys.size(); ++i) {
    const auto entry = entries_.find(keys[i].digest);
    if (entry == entries_.end() || entry->second.read != read) continue;
    const OffsetsPtr group = loaded.ok() && i < loaded->size() ? (*loaded)[i] : nullptr;
    if (group != nullptr && bytes_ + CachedBytes(*group) <= kMaxCachedOffsetBytes) {
      bytes_ += CachedBytes(*group);
      entry->second.offsets = group;
    } else {
      entries_.erase(entry);
    }
  }
  co_return loaded;
}

Task<Status> OffsetsCache::Visit(OpContext context, const Visitor& visit) {
  LS_CO_ASSIGN(const KeysPtr keys, co_await Keys(context));
  for (std::span<const GroupKey> left = *keys; !left.empty();) {
    const std::span<const GroupKey> next = left.first(std::min(left.size(), kGroupsPerRead));
    LS_CO_ASSIGN(const std::vector<OffsetsPtr> groups, co_await Get(context, next));
    left = left.subspan(groups.size());
    for (const OffsetsPtr& group : groups) {
      if (group != nullptr) LS_CO_TRY(co_await visit(*group));
      co_await Yield(context_.runtime);
    }
  }
  co_return OkStatus();
}

}  // namespace lakestream::server::groups
