#pragma once

#include <atomic>
#include <cstdint>

namespace lakestream::server {

/// Bounds the memory of all requests that are being received or handled. Bytes count once they have arrived, so a
/// client cannot reserve the budget by announcing large requests. Thread safety: any thread.
class RequestBudget {
 public:
  explicit RequestBudget(std::int64_t limit) : limit_(limit) {}

  /// Whether a connection may read on. Incomplete requests could fill the budget and never finish, so one connection at
  /// a time may overdraw it until its request is complete; `overdraft` says whether the caller is that one.
  bool MayRead(bool& overdraft) {
    if (overdraft || !exhausted()) return true;
    overdraft = complete_ < limit_ && !overdrawn_.exchange(true);
    return overdraft;
  }
  void EndOverdraft(bool& overdraft) {
    if (overdraft) overdrawn_ = false;
    overdraft = false;
  }

  void AddIncomplete(std::int64_t bytes) { incomplete_ += bytes; }
  void AddComplete(std::int64_t bytes) { complete_ += bytes; }
  std::int64_t used() const { return incomplete_ + complete_; }
  bool exhausted() const { return used() >= limit_; }

 private:
  const std::int64_t limit_;
  std::atomic<std::int64_t> incomplete_ = 0;
  std::atomic<std::int64_t> complete_ = 0;
  std::atomic<bool> overdrawn_ = false;
};

}  // namespace lakestream::server
