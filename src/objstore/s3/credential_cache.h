#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <stop_token>
#include <thread>

#include "base/mutex.h"
#include "objstore/s3/sigv4.h"
#include "runtime/runtime.h"
#include "runtime/signal.h"

namespace lakestream::s3 {

using CredentialsPtr = std::shared_ptr<const Credentials>;

/// Keeps credentials in memory and refreshes them before they expire. One fetch runs at a time, on its own thread, so
/// requests do not wait while the old credentials are valid, and a slow source outlasts the request that started it.
/// Thread safety: any thread.
class CredentialCache {
 public:
  /// Blocks, and returns promptly once the token is stopped.
  using Fetch = std::function<Result<Credentials>(const std::stop_token&)>;

  CredentialCache(Runtime& runtime, Fetch fetch, const std::string& cloud = "AWS");

  /// Credentials that have not expired, or an instance's if renewing them has failed.
  /// Errors: those of the fetch, cancelled, deadline_exceeded.
  Task<Result<CredentialsPtr>> Get(OpContext context);

  /// After the server has rejected these credentials: different ones, or null if the source has none.
  Task<CredentialsPtr> Replace(OpContext context, CredentialsPtr rejected);

 private:
  /// Starts a fetch unless one is running or has just ended. The ticket is for its end, or empty if none is running.
  Signal::Ticket StartFetchLocked(WallTime now) LS_REQUIRES(mutex_);
  void RunFetch(const std::stop_token& cancel);
  bool UsableLocked(WallTime now) const LS_REQUIRES(mutex_);

  Runtime& runtime_;
  const Fetch fetch_;
  const std::string name_;  // "AWS credentials", for messages

  Mutex mutex_;
  CredentialsPtr current_ LS_GUARDED_BY(mutex_);
  WallTime refresh_at_ LS_GUARDED_BY(mutex_) = WallTime::max();
  Status last_error_ LS_GUARDED_BY(mutex_);
  std::optional<WallTime> last_fetch_ LS_GUARDED_BY(mutex_);
  bool fetching_ LS_GUARDED_BY(mutex_) = false;
  Signal fetch_ended_{runtime_.executor};
  std::jthread thread_;  // last, so that it is joined before the other members are destroyed
};

}  // namespace lakestream::s3
