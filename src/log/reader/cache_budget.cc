#include "log/reader/cache_budget.h"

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

CacheBudget::Slot CacheBudget::AddLocked(std::int64_t bytes, std::function<void()> drop) {
  items_.push_front(Item{bytes, std::move(drop)});
  bytes_ += bytes;
  return items_.begin();
}

void CacheBudget::ResizeLocked(Slot slot, std::int64_t bytes) {
  bytes_ += bytes - slot->bytes;
  slot->bytes = bytes;
}

void CacheBudget::DropLocked(Slot slot) {
  const Item item = std::move(*slot);
  items_.erase(slot);
  bytes_ -= item.bytes;
  item.drop();
}

void CacheBudget::ShrinkLocked() {
  while (bytes_ > limit_ && !items_.empty()) DropLocked(std::prev(items_.end()));
}

}  // namespace lakestream
