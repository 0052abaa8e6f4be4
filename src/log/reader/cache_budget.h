#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <mutex>
#include <optional>

namespace lakestream {

/// One budget of bytes that several caches share: what was used longest ago goes first, whichever cache keeps it.
/// One mutex guards the budget and all that those caches keep; it is held for moments. Outlives the caches.
/// Data that was fetched ahead and not read yet has a limit of its own, and displaces at most a quarter of the rest.
class CacheBudget {
 public:
  struct Item {
    std::int64_t bytes = 0;
    std::function<void()> drop;  ///< takes the item out of its cache; called with the mutex held
    bool ahead = false;
    bool spent = false;
    int reprieves = 0;  ///< how often it still moves to the front instead of being dropped
  };
  using Slot = std::list<Item>::iterator;

  /// Limits in bytes, 0 or more. `spent_limit` is the part of `limit` that spent items may take.
  explicit CacheBudget(std::int64_t limit, std::int64_t ahead_limit = 0,
                       std::optional<std::int64_t> spent_limit = std::nullopt)
      : limit_(limit), ahead_limit_(ahead_limit), spent_limit_(spent_limit) {}

  std::mutex& mutex() { return mutex_; }
  std::int64_t limit() const { return limit_; }
  /// Bytes kept right now. Requires: the mutex is not held.
  std::int64_t bytes() const;
  /// Bytes fetched ahead and not read yet; not part of bytes(). Requires: the mutex is not held.
  std::int64_t ahead_bytes() const;
  /// How often something kept was used. Requires: the mutex is not held.
  std::int64_t hits() const;

  // The following require that the mutex is held.

  /// A new item, which counts as used now.
  Slot AddLocked(std::int64_t bytes, std::function<void()> drop, bool ahead = false);
  /// Marks the item as used now. One that was fetched ahead moves to the main limit.
  void TouchLocked(Slot slot);
  /// Marks the item as used and not needed again: it is the next to be dropped.
  void RetireLocked(Slot slot);
  /// Retires an item that was fetched ahead for one reader, who is done with it.
  void SpendLocked(Slot slot);
  /// A protected item outlasts many generations of the others, as long as such items take at most half of the limit.
  /// That is for what a reader needs again after it has read more than the cache holds.
  void ProtectLocked(Slot slot, bool protect);
  void NoteHitLocked() { ++hits_; }
  /// Takes the item out of its cache.
  void DropLocked(Slot slot);
  /// Drops items until the others fit the limit: all of them where the last one alone does not.
  void ShrinkLocked();

 private:
  void SetReprievesLocked(Slot slot, int reprieves);
  std::list<Item>& ListOf(Slot slot) { return slot->ahead ? ahead_ : slot->spent ? spent_ : items_; }

  const std::int64_t limit_;
  const std::int64_t ahead_limit_;
  const std::optional<std::int64_t> spent_limit_;
  mutable std::mutex mutex_;
  std::list<Item> items_;  ///< used last first
  std::list<Item> ahead_;  ///< newest first
  std::list<Item> spent_;  ///< newest first; used only with a limit of their own
  std::int64_t bytes_ = 0;
  std::int64_t ahead_bytes_ = 0;
  std::int64_t spent_bytes_ = 0;  ///< part of bytes_
  std::int64_t protected_bytes_ = 0;
  std::int64_t hits_ = 0;
};

}  // namespace lakestream
