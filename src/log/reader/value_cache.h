#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "log/reader/cache_budget.h"
#include "log/reader/single_flight.h"

namespace lakestream {

/// Keeps decoded values by name for as long as a CacheBudget allows. Thread safety: any thread.
template <class T>
class ValueCache {
 public:
  using Ptr = std::shared_ptr<const T>;

  /// `background` may be null. All outlive this.
  ValueCache(Runtime& runtime, CacheBudget& budget, BackgroundTasks* background)
      : budget_(budget), loads_(runtime, background) {}

  /// Null if it is absent. Only a `use` counts as a hit and delays the value's eviction.
  Ptr Find(const std::string& key, bool use = true) {
    const std::lock_guard lock(budget_.mutex());
    const auto found = items_.find(key);
    if (found == items_.end()) return nullptr;
    Ptr value = found->second.value;
    if (use) {
      budget_.NoteHitLocked();
      budget_.TouchLocked(found->second.slot);
      budget_.ShrinkLocked();
    }
    return value;
  }

  /// Shares a load among the callers that name the same `flight`. The load calls Keep.
  Task<Result<Ptr>> Load(OpContext context, std::string flight, typename SingleFlight<Ptr>::MakeWork load) {
    return loads_.Run(std::move(context), std::move(flight), std::move(load));
  }

  /// Replaces any value of that name. `ahead`: as in CacheBudget.
  Ptr Keep(const std::string& key, T value, std::size_t bytes, bool ahead = false) {
    Ptr kept = std::make_shared<const T>(std::move(value));
    const auto charged = static_cast<std::int64_t>(bytes + key.size() + kItemOverheadBytes);
    const std::lock_guard lock(budget_.mutex());
    if (const auto old = items_.find(key); old != items_.end()) budget_.DropLocked(old->second.slot);
    const auto drop = [this, key] { items_.erase(key); };
    items_[key] = Item{kept, budget_.AddLocked(charged, drop, ahead)};
    budget_.ShrinkLocked();
    return kept;
  }

  /// Makes the value the next to be evicted.
  void Retire(const std::string& key) { Apply(key, &CacheBudget::RetireLocked); }
  void Forget(const std::string& key) { Apply(key, &CacheBudget::DropLocked); }
  /// As CacheBudget::ProtectLocked.
  void Protect(const std::string& key, bool protect) { Apply(key, &CacheBudget::ProtectLocked, protect); }

 private:
  static constexpr std::size_t kItemOverheadBytes = 256;
  struct Item {
    Ptr value;
    CacheBudget::Slot slot;
  };

  template <class... Args>
  void Apply(const std::string& key, void (CacheBudget::*action)(CacheBudget::Slot, Args...), Args... args) {
    const std::lock_guard lock(budget_.mutex());
    if (const auto found = items_.find(key); found != items_.end()) (budget_.*action)(found->second.slot, args...);
  }

  CacheBudget& budget_;  ///< its mutex guards `items_`
  SingleFlight<Ptr> loads_;
  std::map<std::string, Item> items_;
};

}  // namespace lakestream
