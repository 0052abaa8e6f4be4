#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "base/mutex.h"
#include "meta/metadata_store.h"
#include "runtime/signal.h"

namespace lakestream::oxia {

/// The counters behind ChangeHint and PrefixHint. Oxia's notifications carry keys but no partitions, so the partition
/// is inferred: it is the key itself, or a log ID in the key. Thread safety: any thread; takes only its own mutex.
class ChangeHints {
 public:
  explicit ChangeHints(Executor& executor) : executor_(executor), counters_(kSlots) {}

  std::uint64_t OfPartition(const Partition& partition);
  std::uint64_t OfPrefix(std::string_view prefix);
  Task<Status> Await(OpContext context, Partition partition, std::uint64_t seen);
  /// Whether anyone has asked for a hint. Until then there is no need for notifications.
  bool wanted() const { return wanted_.load(std::memory_order_relaxed); }

  /// A write of this client.
  void Written(const Partition& partition, std::string_view key);
  void Notified(std::span<const std::string_view> keys);
  /// Changes every hint.
  void Invalidate();

 private:
  static constexpr std::uint32_t kSlots = 1 << 17;

  static std::uint32_t SlotOf(std::string_view partition);
  void Bump(std::string_view partition) LS_REQUIRES(mutex_);
  void BumpPrefixes(std::string_view key) LS_REQUIRES(mutex_);
  void BumpAll() LS_REQUIRES(mutex_);

  Executor& executor_;
  std::atomic<bool> wanted_ = false;
  std::atomic<std::uint64_t> epoch_ = 0;  ///< added to every hint
  std::vector<std::atomic<std::uint32_t>> counters_;

  Mutex mutex_;
  std::map<std::string, std::uint64_t, std::less<>> prefixes_ LS_GUARDED_BY(mutex_);
  std::unordered_map<std::uint32_t, Signal> waits_ LS_GUARDED_BY(mutex_);  // by slot
};

}  // namespace lakestream::oxia
