#include "server/fetch/fetch_memory.h"

#include <algorithm>
#include <utility>

namespace lakestream::server {

namespace {

constexpr Duration kResponseStallTime = std::chrono::seconds(1);
constexpr Duration kStallCheckInterval = std::chrono::milliseconds(250);

}  // namespace

FetchMemory::Grant::~Grant() {
  const std::lock_guard lock(pool_->mutex_);
  ReturnLocked();
  pool_->WakeLocked();
}

void FetchMemory::Grant::ReturnLocked() {
  pool_->used_ -= bytes_;
  if (std::exchange(stalled_, false)) pool_->stalled_ -= bytes_;
  if (sending_) pool_->sending_.erase(*sending_);
  sending_.reset();
}

void FetchMemory::Grant::Resize(std::int64_t bytes) {
  const std::lock_guard lock(pool_->mutex_);
  ReturnLocked();
  bytes_ = bytes;
  pool_->used_ += bytes;
  stalls_at_ = pool_->runtime_.Now() + kResponseStallTime;
  sending_ = pool_->sending_.insert(pool_->sending_.end(), this);
  pool_->WakeLocked();
}

void FetchMemory::MarkStalledLocked(MonotonicTime now) {
  for (; !sending_.empty() && sending_.front()->stalls_at_ <= now; sending_.pop_front()) {
    Grant& grant = *sending_.front();
    grant.sending_.reset();
    grant.stalled_ = true;
    stalled_ += grant.bytes_;
  }
}

void FetchMemory::WakeLocked() {
  if (freed_ != nullptr && HasRoomLocked()) std::exchange(freed_, nullptr)->Set();
}

Task<std::shared_ptr<FetchMemory::Grant>> FetchMemory::Acquire(OpContext context, std::int64_t wanted) {
  constexpr std::int64_t kMinGrant = 512 << 10;
  while (true) {
    std::shared_ptr<Event> freed;
    {
      const std::lock_guard lock(mutex_);
      MarkStalledLocked(runtime_.Now());
      if (HasRoomLocked()) {
        // The last quarter is for responses that fit a socket buffer, which a stalled client therefore does not hold.
        const std::int64_t bytes = std::min(wanted, std::max((limit_ / 4 * 3 - used_) / 3, kMinGrant));
        used_ += bytes;
        co_return std::make_shared<Grant>(shared_from_this(), bytes);
      }
      if (freed_ == nullptr) freed_ = std::make_shared<Event>(runtime_.executor);
      freed = freed_;
    }
    const Status waited = co_await freed->WaitFor(context.WithDeadline(runtime_.Now() + kStallCheckInterval));
    if (!waited.ok() && !context.Check(runtime_.Now()).ok()) co_return nullptr;
  }
}

std::int64_t FetchMemory::used() const {
  const std::lock_guard lock(mutex_);
  return used_;
}

}  // namespace lakestream::server
