#include "log/writer/wal_uploader.h"

#include <algorithm>
#include <optional>
#include <stop_token>
#include <utility>

#include "log/writer/put_backoff.h"
#include "log/writer/wal_name.h"
#include "objstore/throttle.h"

namespace lakestream {
namespace {

/// A store that has asked to slow down gets no optional requests for this long.
constexpr Duration kHedgeHoldOff = std::chrono::seconds(10);
/// An attempt gets at least this many times what a slow request of its size takes.
constexpr int kTimeoutFactor = 4;

bool IsRetriablePut(StatusCode code) {
  return code == StatusCode::kUnavailable || code == StatusCode::kIndeterminate ||
         code == StatusCode::kDeadlineExceeded || code == StatusCode::kAlreadyExists;
}

}  // namespace

/// An attempt and its hedge. Decided by the first success, or by the last failure.
struct WalUploader::Race {
  explicit Race(Executor& executor) : decided(executor) {}

  Event decided;
  std::stop_source cancel;
  int running = 1;
  std::optional<Result<UploadedObject>> result;
};

WalUploader::WalUploader(Runtime& runtime, ObjectStore& wal, const WriterOptions& options, Gate& gate,
                         std::function<void()> on_extra_put)
    : runtime_(runtime),
      wal_(wal),
      options_(options),
      gate_(gate),
      on_extra_put_(std::move(on_extra_put)),
      hedge_budget_(options.put_hedge_fraction) {}

UploadStats WalUploader::stats() const {
  const MutexLock lock(mutex_);
  return stats_;
}

Duration WalUploader::AttemptTimeout(std::int64_t bytes, int timeouts) const {
  if (options_.put_attempt_timeout == Duration::zero()) return options_.put_deadline / 3;
  const MutexLock lock(mutex_);
  const Duration slow = latencies_.SlowAfter(bytes).value_or(Duration::zero());
  // Doubling lets an object get through a link that is merely slow.
  Duration timeout = std::max(options_.put_attempt_timeout, slow * kTimeoutFactor);
  for (int i = 0; i < timeouts && timeout < options_.put_deadline; ++i) timeout *= 2;
  return std::min(timeout, options_.put_deadline);
}

Task<Result<UploadedObject>> WalUploader::PutOnce(OpContext context, BufferChain bytes, Duration timeout) {
  const auto size = static_cast<std::int64_t>(bytes.size());
  const MonotonicTime started = runtime_.Now();
  UploadedObject object;
  object.begun.wall = runtime_.clock.Wall();
  object.begun.boot = runtime_.clock.Boot();
  const std::string uuid = UuidInOrder(object.begun.wall, UuidWithTag(runtime_.random.Uuid(), options_.name_tag));
  object.name = WalObjectName(object.begun.wall, uuid, options_.embedded_names);
  const OpContext attempt = context.WithDeadline(started + timeout);
  const Status put = co_await wal_.Put(attempt, object.name, std::move(bytes), PutMode::kCreate);
  const Duration took = runtime_.Now() - started;
  const MutexLock lock(mutex_);
  if (put.ok()) latencies_.Record(size, took);
  if (const std::optional<Duration> wait = ThrottleDelay(put))
    no_hedges_until_ = started + took + *wait + kHedgeHoldOff;
  if (!context.cancel.stop_requested()) {
    stats_.put_time = stats_.put_time == Duration::zero() ? took : (stats_.put_time * 7 + took) / 8;
    if (!put.ok() && started + took >= attempt.deadline) ++stats_.timeouts;
  }
  if (!put.ok()) co_return put;
  co_return object;
}

Task<void> WalUploader::RunInRace(std::shared_ptr<Race> race, OpContext context, BufferChain bytes, Duration timeout,
                                  bool hedge) {
  const auto size = static_cast<std::int64_t>(bytes.size());
  const MonotonicTime started = runtime_.Now();
  Result<UploadedObject> result = co_await PutOnce(std::move(context), std::move(bytes), timeout);
  const MutexLock lock(mutex_);
  --race->running;
  if (race->result) {
    // Leaving out the requests that lost would lower the percentile with every hedge.
    if (!hedge && !result.ok()) latencies_.Record(size, runtime_.Now() - started);
    co_return;
  }
  if (!result.ok() && race->running > 0) co_return;
  if (result.ok() && hedge) ++stats_.hedge_wins;
  race->result.emplace(std::move(result));
  race->decided.Set();
}

bool WalUploader::TryJoinAsHedge(Race& race) {
  const MutexLock lock(mutex_);
  if (race.result || runtime_.Now() < no_hedges_until_ || !hedge_budget_.TryTake()) return false;
  ++race.running;
  ++stats_.hedges;
  return true;
}

Task<Result<UploadedObject>> WalUploader::PutHedged(OpContext context, const BufferChain& bytes, Duration timeout) {
  std::optional<Duration> slow_after;
  if (options_.put_hedge_fraction > 0) {
    const MutexLock lock(mutex_);
    slow_after = latencies_.SlowAfter(static_cast<std::int64_t>(bytes.size()));
  }
  if (!slow_after) co_return co_await PutOnce(std::move(context), bytes, timeout);

  const auto race = std::make_shared<Race>(runtime_.executor);
  const auto cancel_race = [race] { race->cancel.request_stop(); };
  const std::stop_callback follow_caller(context.cancel, cancel_race);
  const OpContext racing = context.WithCancel(race->cancel.get_token());
  const Status stopped = Unavailable("the writer is stopping");
  if (!gate_.Spawn(RunInRace(race, racing, bytes, timeout, false))) co_return stopped;
  const OpContext until_slow = context.WithDeadline(runtime_.Now() + *slow_after);
  (void)co_await race->decided.WaitFor(until_slow);
  if (context.Check(runtime_.Now()).ok() && TryJoinAsHedge(*race)) {
    on_extra_put_();
    if (!gate_.Spawn(RunInRace(race, racing, bytes, timeout, true))) co_return stopped;
  }
  co_await race->decided.Wait();
  race->cancel.request_stop();
  co_return *race->result;
}

Task<Result<UploadedObject>> WalUploader::Upload(OpContext context, const BufferChain& bytes) {
  const auto size = static_cast<std::int64_t>(bytes.size());
  int timeouts = 0;
  for (int retry = 0;; ++retry) {
    const Duration timeout = AttemptTimeout(size, timeouts);
    const MonotonicTime started = runtime_.Now();
    Result<UploadedObject> object = co_await PutHedged(context, bytes, timeout);
    {
      const MutexLock lock(mutex_);
      if (object.ok()) {
        hedge_budget_.OnRequest();
        ++stats_.objects;
        stats_.bytes += size;
        co_return object;
      }
      ++stats_.retries;
    }
    on_extra_put_();
    if (!IsRetriablePut(object.status().code())) co_return object;
    if (runtime_.Now() - started >= timeout) ++timeouts;
    const Status slept = co_await SleepFor(runtime_, context, PutRetryDelay(runtime_.random, object.status(), retry));
    if (!slept.ok()) {
      co_return Unavailable("the WAL object could not be written")
          .With("tries", retry + 1)
          .With("last", object.status().ToString());
    }
  }
}

}  // namespace lakestream
