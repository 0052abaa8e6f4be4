#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <thread>

#include "objstore/s3/sigv4.h"
#include "runtime/runtime.h"

namespace lakestream::s3 {

using CredentialsPtr = std::shared_ptr<const Credentials>;

/// Keeps credentials in memory and refreshes them before they expire. One fetch runs at a time, on its own thread, so
/// requests do not wait while the old credentials are valid, and a slow source outlasts the request that started it.
/// Thread safety: any thread.
class CredentialCache {
 public:
  /// Blocks, and returns promptly once the token is stopped.
  using Fetch = std::function<Result<Credentials>(const std::stop_token&)>;

  CredentialCache(Runtime& runtime, Fetch fetch);

  /// Credentials that have not expired, or an instance's if renewing them has failed.
  /// Errors: those of the fetch, cancelled, deadline_exceeded.
  Task<Result<CredentialsPtr>> Get(OpContext context);

  /// After the server has rejected these credentials: different ones, or null if the source has none.
  Task<CredentialsPtr> Replace(OpContext context, CredentialsPtr rejected);

 private:
  /// Starts a fetch unless one is running or has just ended. Returns the event of the running fetch, or null.
  std::shared_ptr<Event> StartFetchLocked(WallTime now);
  void RunFetch(const std::stop_token& cancel);
  bool UsableLocked(WallTime now) const;

  Runtime& runtime_;
  const Fetch fetch_;

  std::mutex mutex_;
  CredentialsPtr current_;                 // guarded by mutex_
  WallTime refresh_at_ = WallTime::max();  // guarded by mutex_
  Status last_error_;                      // guarded by mutex_
  std::optional<WallTime> last_fetch_;     // guarded by mutex_
  std::shared_ptr<Event> fetching_;        // guarded by mutex_
  std::jthread thread_;                    // last, so that it is joined before the other members are destroyed
};

}  // namespace lakestream::s3
