#pragma once

#include <atomic>
#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/mutex.h"
#include "meta/metadata_store.h"
#include "runtime/signal.h"

namespace lakestream::postgres {

/// The counters behind ChangeHint and PrefixHint. Partitions and key prefixes are hashed to slots, and a notification
/// lists slots, as three characters each. Thread safety: any thread.
class Hints {
 public:
  explicit Hints(Executor& executor) : executor_(executor), counters_(kSlots) {}

  /// The slots that a write changes: its partition's, and those of its key's first two directories.
  static std::string SlotsOf(const Partition& partition, std::string_view key);

  std::uint64_t OfPartition(const Partition& partition) const;
  std::uint64_t OfPrefix(std::string_view prefix) const;
  Task<Status> Await(OpContext context, Partition partition, std::uint64_t seen);

  /// As MetadataStore::HintsConfirmedAt.
  MonotonicTime ConfirmedAt() {
    if (!asked_) asked_ = true;
    return confirmed_at_;
  }

  void Change(std::string_view slots);
  void ChangeAll();
  /// Whether ConfirmedAt was called since the last call of this.
  bool TakeQuestion() { return asked_.exchange(false); }
  void Confirm(MonotonicTime at) { confirmed_at_ = at; }

 private:
  static constexpr std::uint32_t kSlots = 1 << 18;
  static std::uint32_t SlotOf(std::string_view name);

  Executor& executor_;
  std::atomic<std::uint64_t> epoch_ = 0;    ///< added to every hint
  std::atomic<std::uint64_t> changes_ = 0;  ///< of any slot
  std::vector<std::atomic<std::uint32_t>> counters_;
  std::atomic<bool> asked_ = false;
  std::atomic<MonotonicTime> confirmed_at_ = MonotonicTime::min();

  Mutex mutex_;
  std::unordered_map<std::uint32_t, Signal> waits_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::postgres
