#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <unordered_map>
#include <vector>

#include "meta/metadata_store.h"
#include "runtime/event.h"

namespace lakestream {

/// Counts changes by partition and wakes those who wait for one. Partitions share a fixed number of counters.
/// Thread safety: any thread.
class ChangeHub {
 public:
  static constexpr int kSlots = 1 << 18;
  /// Other processes report their changes only by a slot's remainder modulo this.
  static constexpr int kSharedSlots = 1024;

  explicit ChangeHub(Executor& executor) : executor_(executor), changes_(kSlots) {}

  static int SlotOf(const Partition& partition);

  std::uint64_t Hint(int slot) const;
  /// Changes whenever any slot does.
  std::uint64_t Total() const;
  /// An event that is set at the slot's next change; none where the hint differs from `seen`.
  std::shared_ptr<Event> Watch(int slot, std::uint64_t seen);

  void Touch(const std::vector<int>& slots);
  /// Touches every slot with one of these remainders.
  void TouchShared(const std::vector<int>& remainders);
  void TouchAll();

 private:
  struct SharedSlot {
    std::atomic<std::uint64_t> changes = 0;
    std::unordered_map<int, std::shared_ptr<Event>> waits;  ///< by slot
  };

  SharedSlot& SharedOf(int slot) { return shared_[static_cast<std::size_t>(slot % kSharedSlots)]; }

  Executor& executor_;
  mutable std::mutex mutex_;  ///< is not needed to read a hint, which each poll does for each partition
  std::vector<std::atomic<std::uint32_t>> changes_;
  std::array<SharedSlot, kSharedSlots> shared_;
  std::uint64_t total_ = 0;
};

}  // namespace lakestream
