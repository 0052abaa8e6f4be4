#include "server/fetch/fetch_memory.h"

#include <algorithm>
#include <utility>

namespace lakestream::server {

void FetchMemory::Grant::Resize(std::int64_t bytes) {
  const std::lock_guard lock(pool_->mutex_);
  pool_->used_ += bytes - std::exchange(bytes_, bytes);
  if (pool_->freed_ != nullptr && pool_->used_ < pool_->limit_) std::exchange(pool_->freed_, nullptr)->Set();
}

Task<std::shared_ptr<FetchMemory::Grant>> FetchMemory::Acquire(OpContext context, std::int64_t wanted) {
  constexpr std::int64_t kMinGrant = 512 << 10;
  while (true) {
    std::shared_ptr<Event> freed;
    {
      const std::lock_guard lock(mutex_);
      if (used_ < limit_) {
        // The last quarter is for responses that fit a socket buffer, which a stalled client therefore does not hold.
        const std::int64_t bytes = std::min(wanted, std::max((limit_ / 4 * 3 - used_) / 3, kMinGrant));
        used_ += bytes;
        co_return std::make_shared<Grant>(shared_from_this(), bytes);
      }
      if (freed_ == nullptr) freed_ = std::make_shared<Event>(runtime_.executor);
      freed = freed_;
    }
    const Status waited = co_await freed->WaitFor(context);
    if (!waited.ok()) co_return nullptr;
  }
}

std::int64_t FetchMemory::used() const {
  const std::lock_guard lock(mutex_);
  return used_;
}

}  // namespace lakestream::server
