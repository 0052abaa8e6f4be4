#include "log/upkeep/sweeper.h"

#include <algorithm>

#include "base/logging.h"
#include "base/try.h"
#include "log/upkeep/job_pass.h"

namespace lakestream {
namespace {

/// A census is followed by a pause of this much per log that it looked up.
constexpr Duration kCensusPausePerLog = std::chrono::milliseconds(5);
constexpr Duration kEmbeddedCensusPausePerLog = std::chrono::microseconds(200);
constexpr double kMaxSweptBytesPerSecond = 128 << 20;
/// A shorter sweep says little about the rate that a process can sustain.
constexpr double kMinJudgedSweepSeconds = 30;
constexpr int kMaxSweepHalvings = 8;
constexpr std::int64_t kMaxPostponementMs = std::int64_t{24} * 3600 * 1000;
constexpr Duration kLateAfter = model::kLongestSweepWait + std::chrono::hours(1);
constexpr Duration kLateWarningInterval = std::chrono::hours(1);

}  // namespace

Sweeper::Sweeper(Compactor& compactor, Duration every)
    : compactor_(compactor), runtime_(compactor.parts().runtime), census_(runtime_, compactor.parts().meta, every) {}

MonotonicTime Sweeper::AfterBackoff(int failures) const {
  const CompactorOptions& options = compactor_.options();
  return runtime_.Now() + std::min(options.retry_first * (1 << std::min(failures, 16)), options.retry_most);
}

void Sweeper::SetAside(LogId log) {
  retrying_.erase(log);
  retry_at_.try_emplace(log, AfterBackoff(fruitless_retries_));
}

/// The logs that were set aside are retried together, once all of them may be.
std::vector<LogId> Sweeper::TakeRetries(const std::vector<model::WaitingLog>& waiting, std::int64_t now_ms) {
  if (swept_through_ms_ > now_ms) swept_through_ms_.reset();
  for (const model::WaitingLog& log : waiting) {
    // Whatever made the last sweep leave such a record, it must not cause sweeps of all logs.
    if (log.first_ms <= swept_through_ms_ && !retrying_.contains(log.log)) SetAside(log.log);
  }
  if (retry_at_.empty()) fruitless_retries_ = 0;
  const auto may_retry = [this](const auto& entry) { return entry.second <= runtime_.Now(); };
  if (retrying_.empty() && std::ranges::all_of(retry_at_, may_retry)) {
    for (const auto& entry : std::exchange(retry_at_, {})) retrying_.insert(entry.first);
  }
  std::vector<LogId> logs;
  for (const model::WaitingLog& log : waiting) {
    if (retrying_.contains(log.log)) logs.push_back(log.log);
  }
  retrying_ = std::set<LogId>(logs.begin(), logs.end());
  return logs;
}

void Sweeper::WarnIfLate(const std::vector<model::WaitingLog>& waiting, std::int64_t now_ms) {
  if (runtime_.Now() < next_warning_) return;
  for (const bool held : {true, false}) {
    const auto is_late = [&](const model::WaitingLog& log) {
      return log.first_ms < now_ms - ToMillis(kLateAfter) &&
             (held ? census_.IsHeld(log.log) : retry_at_.contains(log.log));
    };
    const auto late = std::ranges::find_if(waiting, is_late);
    if (late == waiting.end()) continue;
    const Status reason =
        held ? PreconditionFailed("a hold keeps its trimmed files; see \"lakestream hold list\"")
             : Unavailable("sweeps have not been able to take it; see \"lakestream compact --dry-run\"");
    LogMessage(LogLevel::kWarning, "the repacking of a log is overdue",
               WithLog(reason, census_.Named(late->log)).With("such_logs", std::ranges::count_if(waiting, is_late)));
    next_warning_ = runtime_.Now() + kLateWarningInterval;
  }
}

/// Sets `kind_`. The request has no logs if nothing is due.
SweepRequest Sweeper::Choose(std::vector<model::WaitingLog> waiting, std::int64_t now_ms) {
  const CompactorOptions& options = compactor_.options();
  // If only the overdue records were taken, the next oldest would cause another sweep of all logs within minutes.
  const std::int64_t old_through_ms = now_ms - ToMillis(std::min(options.plan.idle_close, model::kLongestSweepWait));
  std::erase_if(waiting, [this](const model::WaitingLog& log) { return census_.IsHeld(log.log); });
  SweepRequest request;
  request.logs = TakeRetries(waiting, now_ms);
  request.halvings = std::min(failures_ + (request.logs.empty() ? 0 : fruitless_retries_), kMaxSweepHalvings);
  if (!request.logs.empty()) {
    kind_ = Kind::kFailed;
    request.due_through_ms = old_through_ms;
    return request;
  }
  std::erase_if(waiting, [this](const model::WaitingLog& log) { return retry_at_.contains(log.log); });
  model::SweepSituation situation;
  situation.now_ms = now_ms;
  situation.just_swept = runtime_.Now() < swept_all_until_;
  situation.max_bytes =
      std::exchange(continues_, false) ? 0 : std::max(options.sort.root_bytes, options.sort.scratch_bytes);
  model::SweepChoice choice = model::ChooseSweep(waiting, options.plan, situation);
  if (std::exchange(urged_, false)) {
    kind_ = Kind::kUrged;
    for (const model::WaitingLog& log : waiting) request.logs.push_back(log.log);
  } else {
    kind_ = choice.busy_only ? Kind::kBusy : Kind::kAll;
    request.logs = std::move(choice.logs);
  }
  if (choice.overdue) due_through_ms_ = old_through_ms;
  request.due_through_ms = due_through_ms_;
  request.one_range = kind_ == Kind::kBusy;
  return request;
}

Task<void> Sweeper::BeginIfDue(OpContext context, std::vector<StreamCache::StreamPtr> streams, SweepShare share) {
  const CompactorOptions& options = compactor_.options();
  const bool embedded = compactor_.parts().meta.capabilities().embedded;
  // On an embedded store a census is cheap, and garbage collection follows its count of changes.
  if (!urged_ && (runtime_.Now() < next_census_ || (!share.takes_any() && !embedded))) co_return;
  const std::size_t looked_up = co_await census_.Refresh(std::move(context), std::move(streams));
  next_census_ = runtime_.Now() + (embedded ? kEmbeddedCensusPausePerLog : kCensusPausePerLog) * looked_up;
  for (const auto& [log, until_ms] : std::exchange(left_until_ms_, {})) census_.Postpone(log, until_ms);

  const std::int64_t now_ms = ToMillis(runtime_.clock.Wall());
  std::vector<model::WaitingLog> waiting = census_.Waiting([](std::uint16_t) { return true; });
  overloaded_ = too_slow_ || model::WaitingBytesPerSecond(waiting, now_ms) > kMaxSweptBytesPerSecond;
  if (!urged_) waiting = census_.Waiting([&share](std::uint16_t writer) { return share.Takes(writer); });

  WarnIfLate(waiting, now_ms);
  SweepRequest request = Choose(waiting, now_ms);
  if (request.logs.empty()) co_return;

  double bytes = 0;
  request.through_ms = 0;
  for (const LogId log : request.logs) named_.emplace(log, census_.Named(log));
  for (const model::WaitingLog& log : waiting) {
    request.through_ms = std::max(request.through_ms, log.last_ms);
    if (named_.contains(log.log)) bytes += static_cast<double>(log.bytes);
  }
  bytes = std::min(bytes, static_cast<double>(MaxSweepBytes(options, request.logs.size())));
  covered_seconds_ = bytes / std::max(1.0, model::WaitingBytesPerSecond(waiting, now_ms));
  // Records that have not settled would be sorted in vain. A clock that is far behind must not keep them all.
  const std::int64_t settled_ms = now_ms - ToMillis(options.plan.settle_time);
  if (request.through_ms - now_ms < ToMillis(options.plan.settle_time)) {
    request.through_ms = std::min(request.through_ms, settled_ms);
  }
  began_ = runtime_.Now();
  compacted_ = 0;
  set_aside_before_ = retry_at_.size();
  sweep_ = std::make_unique<Sweep>(compactor_, std::move(request));
}

void Sweeper::Note(const CompactionOutcome& outcome) {
  using Outcome = CompactionOutcome::Kind;
  const std::int64_t now_ms = ToMillis(runtime_.clock.Wall());
  census_.MakeDue(outcome.log);
  retry_at_.erase(outcome.log);
  retrying_.erase(outcome.log);
  left_until_ms_.erase(outcome.log);
  compacted_ += outcome.kind == Outcome::kCompacted ? 1 : 0;
  if (outcome.kind == Outcome::kStuck) {
    retry_at_[outcome.log] = outcome.retry_at;
  } else if (outcome.kind == Outcome::kWaiting) {
    SetAside(outcome.log);
  } else if (outcome.kind == Outcome::kNothing) {
    left_until_ms_[outcome.log] =
        std::min(outcome.decision.look_again_ms.value_or(INT64_MAX), now_ms + kMaxPostponementMs);
  }
}

bool Sweeper::End(const Status& status, std::size_t sweepers) {
  const CompactorOptions& options = compactor_.options();
  const bool complete = !sweep_->truncated();
  if (status.ok()) {
    for (const LogId log : sweep_->skipped()) SetAside(log);
  }
  if (status.ok() && !complete && compacted_ == 0) {
    for (const auto& entry : left_until_ms_) SetAside(entry.first);
  }
  // The next window differs only if something was compacted or set aside.
  const bool truncated = status.ok() && !complete && (compacted_ > 0 || retry_at_.size() > set_aside_before_);
  if (!truncated) retrying_.clear();
  if (kind_ == Kind::kFailed)
    fruitless_retries_ = compacted_ > 0 ? 0 : std::min(fruitless_retries_ + 1, kMaxSweepHalvings);
  sweep_.reset();
  named_.clear();
  next_census_ = MonotonicTime::min();
  failures_ = status.ok() ? 0 : failures_ + 1;
  if (!status.ok()) {
    next_census_ = AfterBackoff(failures_ - 1);
    return false;
  }
  const double seconds = std::chrono::duration<double>(runtime_.Now() - began_).count();
  if (seconds > kMinJudgedSweepSeconds && seconds > covered_seconds_ * 2 / 3) too_slow_ = true;
  if (seconds * static_cast<double>(sweepers) < covered_seconds_ / 3) too_slow_ = false;
  if (kind_ == Kind::kAll || kind_ == Kind::kUrged) {
    continues_ = truncated;
    urged_ = urged_ || (truncated && kind_ == Kind::kUrged);
    swept_all_until_ = began_ + options.plan.old_after;
    if (complete && due_through_ms_) swept_through_ms_ = std::exchange(due_through_ms_, std::nullopt);
  }
  return truncated || continues_ || urged_ || (kind_ == Kind::kBusy && compacted_ > 0);
}

Task<Status> Sweeper::Pass(OpContext context, std::vector<StreamCache::StreamPtr> streams, SweepShare share,
                           CompactionTold told, CompactionRound& round) {
  if (!running()) co_await BeginIfDue(context, std::move(streams), share);
  if (!running()) co_return OkStatus();
  const CompactionObserver observer = [&](const CompactionOutcome& outcome) {
    Note(outcome);
    round.files += std::ssize(outcome.files);
    told(named_.at(outcome.log), outcome);
  };
  const Status status = co_await sweep_->Step(std::move(context), observer, &round.totals);
  if (!sweep_->done() || End(status, share.sweepers())) round.more = true;
  co_return status;
}

Task<void> Sweeper::Stop() {
  if (running()) co_await sweep_->Abandon();
  sweep_.reset();
}

}  // namespace lakestream
