#include "meta/lmdb/change_hub.h"

#include "meta/shard.h"

namespace lakestream {

int ChangeHub::SlotOf(const Partition& partition) { return ShardOf(partition, kSlots); }

std::uint64_t ChangeHub::Hint(int slot) const {
  return changes_[static_cast<std::size_t>(slot)] + shared_[static_cast<std::size_t>(slot % kSharedSlots)].changes;
}

std::uint64_t ChangeHub::Total() const {
  const std::lock_guard lock(mutex_);
  return total_;
}

std::shared_ptr<Event> ChangeHub::Watch(int slot, std::uint64_t seen) {
  const std::lock_guard lock(mutex_);
  if (Hint(slot) != seen) return nullptr;
  std::shared_ptr<Event>& next = SharedOf(slot).waits[slot];
  if (!next) next = std::make_shared<Event>(executor_);
  return next;
}

void ChangeHub::Touch(const std::vector<int>& slots) {
  std::vector<std::shared_ptr<Event>> wake;
  {
    const std::lock_guard lock(mutex_);
    for (const int slot : slots) {
      ++changes_[static_cast<std::size_t>(slot)];
      ++total_;
      if (auto wait = SharedOf(slot).waits.extract(slot)) wake.push_back(std::move(wait.mapped()));
    }
  }
  for (const std::shared_ptr<Event>& event : wake) event->Set();
}

void ChangeHub::TouchShared(const std::vector<int>& remainders) {
  std::vector<std::shared_ptr<Event>> wake;
  {
    const std::lock_guard lock(mutex_);
    for (const int remainder : remainders) {
      SharedSlot& shared = SharedOf(remainder);
      ++shared.changes;
      ++total_;
      for (auto& [slot, event] : shared.waits) wake.push_back(std::move(event));
      shared.waits.clear();
    }
  }
  for (const std::shared_ptr<Event>& event : wake) event->Set();
}

void ChangeHub::TouchAll() {
  std::vector<int> all(kSharedSlots);
  for (int i = 0; i < kSharedSlots; ++i) all[static_cast<std::size_t>(i)] = i;
  TouchShared(all);
}

}  // namespace lakestream
