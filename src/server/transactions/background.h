#pragma once

#include <cstdint>

#include "base/logging.h"
#include "meta/metadata_store.h"
#include "runtime/background.h"
#include "runtime/backoff.h"
#include "server/cluster/store_clock.h"
#include "server/core/log_throttle.h"
#include "server/transactions/recent_writes.h"

namespace lakestream::server::txn {

/// How long one step of a transaction may take in the store.
inline constexpr Duration kStepTimeout = std::chrono::seconds(10);

/// What the parts of the transaction service share. Thread safety: any thread.
struct Background {
  Background(Runtime& r, MetadataStore& store, StoreClock& c) : runtime(r), metadata(store), clock(c), work(r) {}

  OpContext Step() const { return work.context().WithDeadline(runtime.Now() + kStepTimeout); }
  std::int64_t NowMs() const { return clock.NowMs(); }

  /// Before another attempt at a contended record. The first few follow at once, since each conflict means progress.
  Task<Status> Pause(OpContext context, int attempt) const {
    constexpr int kImmediateAttempts = 3;
    constexpr Backoff kBackoff{std::chrono::milliseconds(1), std::chrono::milliseconds(100)};
    const Duration delay =
        attempt < kImmediateAttempts ? Duration::zero() : kBackoff.Delay(runtime.random, attempt - kImmediateAttempts);
    return SleepFor(runtime, std::move(context), delay);
  }

  /// Logs at most one failure in ten seconds.
  void Report(const Status& failure) {
    if (failure.ok() || failure.code() == StatusCode::kCancelled) return;
    if (reports.Admit(runtime.Now())) LogMessage(LogLevel::kWarning, "a transaction is delayed", failure);
  }

  Runtime& runtime;
  MetadataStore& metadata;
  StoreClock& clock;
  RecentWrites writes{runtime, metadata};
  LogThrottle reports{std::chrono::seconds(10)};
  BackgroundWork work;
};

}  // namespace lakestream::server::txn
