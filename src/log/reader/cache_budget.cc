#include "log/reader/cache_budget.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace lakestream {

std::int64_t CacheBudget::bytes() const {
  const std::lock_guard lock(mutex_);
  return bytes_;
}

std::int64_t CacheBudget::hits() const {
  const std::lock_guard lock(mutex_);
  return hits_;
}

std::int64_t CacheBudget::ahead_bytes() const {
  const std::lock_guard lock(mutex_);
  return ahead_bytes_;
}

CacheBudget::Slot CacheBudget::AddLocked(std::int64_t bytes, std::function<void()> drop, bool ahead) {
  std::list<Item>& list = ahead ? ahead_ : items_;
  list.push_front(Item{bytes, std::move(drop), ahead});
  (ahead ? ahead_bytes_ : bytes_) += bytes;
  return list.begin();
}

void CacheBudget::TouchLocked(Slot slot) {
  items_.splice(items_.begin(), ListOf(slot), slot);
  if (std::exchange(slot->spent, false)) spent_bytes_ -= slot->bytes;
  if (!std::exchange(slot->ahead, false)) return;
  ahead_bytes_ -= slot->bytes;
  bytes_ += slot->bytes;
}

void CacheBudget::RetireLocked(Slot slot) {
  TouchLocked(slot);
  SetReprievesLocked(slot, 0);
  items_.splice(items_.end(), items_, slot);
}

void CacheBudget::SpendLocked(Slot slot) {
  RetireLocked(slot);
  if (!spent_limit_) return;
  spent_.splice(spent_.begin(), items_, slot);
  slot->spent = true;
  spent_bytes_ += slot->bytes;
}

void CacheBudget::ProtectLocked(Slot slot, bool protect) {
  // With the default limit, a reader may read 1 MiB of each of several thousand logs before it returns to the first.
  constexpr int kReprieves = 64;
  SetReprievesLocked(slot, protect && !slot->ahead && !slot->spent ? kReprieves : 0);
}

void CacheBudget::SetReprievesLocked(Slot slot, int reprieves) {
  if (slot->reprieves > 0) protected_bytes_ -= slot->bytes;
  slot->reprieves = reprieves;
  if (reprieves > 0) protected_bytes_ += slot->bytes;
}

void CacheBudget::DropLocked(Slot slot) {
  SetReprievesLocked(slot, 0);
  std::list<Item>& list = ListOf(slot);
  const Item item = std::move(*slot);
  list.erase(slot);
  if (item.spent) spent_bytes_ -= item.bytes;
  (item.ahead ? ahead_bytes_ : bytes_) -= item.bytes;
  item.drop();
}

void CacheBudget::ShrinkLocked() {
  while (ahead_bytes_ > ahead_limit_) DropLocked(std::prev(ahead_.end()));
  while (spent_bytes_ > spent_limit_.value_or(0)) DropLocked(std::prev(spent_.end()));
  while (bytes_ > limit_ - std::min(ahead_bytes_, limit_ / 4)) {
    const Slot oldest = std::prev(spent_.empty() ? items_.end() : spent_.end());
    if (oldest->reprieves == 0 || protected_bytes_ > limit_ / 2) {
      DropLocked(oldest);
    } else {
      SetReprievesLocked(oldest, oldest->reprieves - 1);
      TouchLocked(oldest);
    }
  }
}

}  // namespace lakestream
