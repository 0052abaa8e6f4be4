#include "objstore/s3/credential_cache.h"

#include <algorithm>
#include <utility>

#include "base/logging.h"
#include "base/try.h"
#include "runtime/posix/quiet_thread.h"

namespace lakestream::s3 {
namespace {

// EC2 publishes new credentials at least five minutes before the old ones expire.
constexpr Duration kRefreshMargin = std::chrono::minutes(5);
constexpr Duration kMinFetchInterval = std::chrono::seconds(1);
constexpr Duration kFailedRefreshInterval = std::chrono::seconds(10);

}  // namespace

CredentialCache::CredentialCache(Runtime& runtime, Fetch fetch, const std::string& cloud)
    : runtime_(runtime), fetch_(std::move(fetch)), name_(cloud + " credentials") {}

bool CredentialCache::UsableLocked(WallTime now) const {
  if (current_ == nullptr) return false;
  const WallTime expiration = current_->expiration.value_or(WallTime::max());
  return now < expiration || (current_->usable_when_expired && last_fetch_ >= expiration);
}

Signal::Ticket CredentialCache::StartFetchLocked(WallTime now) {
  const bool just_fetched = last_fetch_ && now >= *last_fetch_ && now < *last_fetch_ + kMinFetchInterval;
  if (!just_fetched && !std::exchange(fetching_, true)) {
    // The assignment joins the previous thread, which no longer needs mutex_.
    thread_ = StartQuietThread([this](const std::stop_token& cancel) { RunFetch(cancel); });
  }
  return fetching_ ? fetch_ended_.Next() : Signal::Ticket();
}

void CredentialCache::RunFetch(const std::stop_token& cancel) {
  Result<Credentials> fetched = fetch_(cancel);
  const WallTime now = runtime_.clock.Wall();
  const bool expired = fetched.ok() && fetched->expiration.value_or(WallTime::max()) <= now;
  if (expired && !fetched->usable_when_expired) {
    fetched = PermissionDenied(name_ + " have expired; renew them, and check this machine's clock")
                  .With("credentials", fetched->source);
  }
  bool warn = false;
  MutexLock lock(mutex_);
  last_error_ = fetched.status();
  last_fetch_ = now;
  if (fetched.ok()) {
    const std::optional<WallTime> expiration = fetched->expiration;
    refresh_at_ = expiration ? *expiration - std::min(kRefreshMargin, (*expiration - now) / 2) : WallTime::max();
    if (expired) refresh_at_ = now + kFailedRefreshInterval;
    current_ = std::make_shared<const Credentials>(*fetched);
  } else if (current_ != nullptr) {
    // The source has worked before, so callers should retry.
    last_error_ = last_error_.As(StatusCode::kUnavailable);
    refresh_at_ = now + kFailedRefreshInterval;
    warn = UsableLocked(now) && !cancel.stop_requested();
  }
  fetching_ = false;
  fetch_ended_.Set();
  lock.unlock();
  if (warn) LogMessage(LogLevel::kWarning, "cannot refresh " + name_ + "; using the current ones", fetched.status());
}

Task<Result<CredentialsPtr>> CredentialCache::Get(OpContext context) {
  Signal::Ticket fetching;
  {
    const MutexLock lock(mutex_);
    const WallTime now = runtime_.clock.Wall();
    const bool usable = UsableLocked(now);
    if (!usable || now >= refresh_at_) fetching = StartFetchLocked(now);
    if (usable) co_return current_;
  }
  if (fetching) {
    const Status waited = co_await fetching.WaitFor(std::move(context));
    LS_CO_TRY(waited.With("waiting_for", name_));
  }
  const MutexLock lock(mutex_);
  if (UsableLocked(runtime_.clock.Wall())) co_return current_;
  co_return last_error_.ok() ? Unavailable(name_ + " expired right after they were fetched") : last_error_;
}

Task<CredentialsPtr> CredentialCache::Replace(OpContext context, CredentialsPtr rejected) {
  Signal::Ticket fetching;
  {
    const MutexLock lock(mutex_);
    if (*current_ == *rejected) fetching = StartFetchLocked(runtime_.clock.Wall());
  }
  if (fetching) {
    const Status waited = co_await fetching.WaitFor(std::move(context));
    if (!waited.ok()) co_return CredentialsPtr();
  }
  const MutexLock lock(mutex_);
  co_return *current_ == *rejected ? CredentialsPtr() : current_;
}

}  // namespace lakestream::s3
