#pragma once

#include <atomic>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>

#include "meta/metadata_store.h"
#include "runtime/event.h"

namespace lakestream {

/// The change hints and the time just before a read that found no fence.
struct FenceCheck {
  std::uint64_t fences_hint = 0;
  std::uint64_t log_hint = 0;
  MonotonicTime at{};
};

/// One lease record, shared by the lease keeper and every LeaseUse of it.
struct HeldLease {
  HeldLease(std::uint64_t n, LogId l, std::string t, std::shared_ptr<MetadataSession> s)
      : serial(n), log(l), token(std::move(t)), session(std::move(s)) {}

  MonotonicTime last_used() const { return MonotonicTime(Duration(last_used_ns)); }

  const std::uint64_t serial;
  const LogId log;
  const std::string token;
  const std::shared_ptr<MetadataSession> session;
  std::atomic<int> changes{0};  ///< in flight
  std::atomic<bool> invalid{false};
  std::atomic<bool> fenced{false};
  std::atomic<bool> isolated{false};
  std::atomic<bool> kept{false};      ///< a change of unknown outcome may still be applied
  std::atomic<bool> overdue{false};   ///< its session may end although a change is unresolved
  std::atomic<bool> unwanted{false};  ///< released, and not acquired since: it does not wait for lease_idle
  std::atomic<std::int64_t> last_used_ns{0};
  std::atomic<std::int64_t> offsets_checked_ns{0};  ///< `last_used_ns` at the last check of the stored offsets
  std::atomic<std::int64_t> known_end{-1};
  std::shared_ptr<Event> gone;  ///< set when a retired lease leaves the keeper; guarded by the keeper's mutex
  std::int64_t created_ms = 0;  ///< of its record; constant once the lease is handed out
  MonotonicTime answered_at{};  ///< when the store returned created_ms
  FenceCheck checked;           ///< guarded by the FenceWatcher's mutex once the lease is handed out
};
using HeldLeasePtr = std::shared_ptr<HeldLease>;

}  // namespace lakestream
