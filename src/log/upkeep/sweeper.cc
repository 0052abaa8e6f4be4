#include "log/upkeep/sweeper.h"

#include <algorithm>

namespace lakestream {
namespace {

constexpr double kMaxSweptBytesPerSecond = 128 << 20;
/// A shorter sweep says little about the rate that a process can sustain.
constexpr double kMinJudgedSweepSeconds = 30;
constexpr int kMaxSweepHalvings = 8;

}  // namespace

MonotonicTime Sweeper::AfterBackoff(int failures) const {
  const CompactorOptions& options = compactor_.options();
  return runtime_.Now() + std::min(options.retry_first * (1 << std::min(failures, 16)), options.retry_most);
}

/// Urged logs join the sweep that is due, if there is one. Any other log would get a small file for nothing.
model::SweepChoice Sweeper::Choose(const std::vector<model::WaitingLog>& waiting, model::SweepSituation situation) {
  model::SweepChoice due = model::ChooseSweep(waiting, compactor_.options().plan, situation);
  if (urged_.empty()) return due;
  situation.urged = true;
  model::SweepChoice choice = model::ChooseSweep(waiting, compactor_.options().plan, situation);
  if (choice.kind == model::SweepKind::kRetry) return choice;
  urged_.insert(due.logs.begin(), due.logs.end());
  std::erase_if(choice.logs, [this](LogId log) { return !urged_.contains(log); });
  if (due.of_all() && !due.logs.empty()) choice.kind = model::SweepKind::kAll;
  urged_.clear();
  return choice;
}

void Sweeper::BeginIfDue(const SweepShare& share) {
  const CompactorOptions& options = compactor_.options();
  const std::int64_t now_ms = ToMillis(runtime_.clock.Wall());
  members_retry_at_ = began_ = runtime_.Now();
  std::vector<model::WaitingLog> waiting;
  double rate_of_all = 0;
  table_.ForEach([&](LogRow& row) {
    std::optional<model::WaitingLog> log = row.facts.summary.Waiting();
    if (log) rate_of_all += log->BytesPerSecond(now_ms);
    const bool urged = urged_.contains(row.log());
    const bool takes = log && !row.lifetime_ms && !table_.IsHeld(row) && (urged || share.Takes(row.facts.writer));
    if (!takes || row.swept.through_ms > now_ms) row.swept = LogRow::Swept();
    if (!takes || row.stale) return;
    // Whatever made a sweep leave a record that was due, it must not cause sweeps of all logs.
    log->set_aside = row.swept.failures > 0 || log->first_ms <= row.swept.through_ms;
    if (log->last_ms == row.swept.last_ms) log->not_before_ms = row.swept.left_until_ms;
    log->deferred = row.deferred;
    log->needed_by_ms = row.sweep_by_ms;
    if (!log->set_aside || row.swept.retry_at <= began_) waiting.push_back(*log);
  });
  overloaded_ = too_slow_ || rate_of_all > kMaxSweptBytesPerSecond;
  const model::SweepSituation situation{
      .now_ms = now_ms,
      .just_swept = began_ < swept_all_until_,
      .max_bytes = truncated_ ? 0 : std::max(options.sort.root_bytes, options.sort.scratch_bytes),
      .just_retried = choice_.kind == model::SweepKind::kRetry};
  const std::set<LogId> urged_logs = urged_;
  choice_ = Choose(waiting, situation);
  if (choice_.kind == model::SweepKind::kAll && truncated_) {
    choice_.due_through_ms = std::max(choice_.due_through_ms, truncated_->due_through_ms);
    truncated_.reset();
  }
  if (choice_.logs.empty()) return;

  SweepRequest request{std::move(choice_.logs), 0, choice_.kind == model::SweepKind::kBusy, kMaxSweepHalvings,
                       choice_.due_through_ms};
  for (const LogId log : request.logs) {
    table_.Update(log, [&](LogRow& row) {
      members_[log].named = row.named;
      members_[log].urged = urged_logs.contains(log);
      row.swept.last_ms = row.facts.summary.last ? row.facts.summary.last->created_ms : 0;
      request.halvings = std::min(request.halvings, failures_ + std::max(0, row.swept.failures - 1));
    });
  }
  std::erase_if(request.logs, [this](LogId log) { return !members_.contains(log); });
  double bytes = 0;
  double rate = 0;
  for (const model::WaitingLog& log : waiting) {
    request.through_ms = std::max(request.through_ms, log.last_ms);
    rate += log.BytesPerSecond(now_ms);
    if (members_.contains(log.log)) bytes += static_cast<double>(log.bytes);
  }
  covered_seconds_ =
      std::min(bytes, static_cast<double>(MaxSweepBytes(options, members_.size()))) / std::max(1.0, rate);
  // Records that have not settled would be sorted in vain. A clock that is far behind must not keep them all.
  const std::int64_t settle_ms = ToMillis(options.plan.settle_time);
  if (request.through_ms - now_ms < settle_ms) request.through_ms = std::min(request.through_ms, now_ms - settle_ms);
  compacted_ = 0;
  sweep_ = std::make_unique<Sweep>(compactor_, std::move(request));
}

bool Sweeper::End(const Status& status, std::size_t sweepers) {
  using Outcome = CompactionOutcome::Kind;
  const std::unique_ptr<Sweep> sweep = std::move(sweep_);
  const bool truncated = status.ok() && sweep->truncated();
  const bool complete = status.ok() && !truncated;
  // The next window differs only if something was compacted or set aside.
  bool progressed = compacted_ > 0;
  const std::map<LogId, Member> members = std::exchange(members_, {});
  for (const auto& entry : members) {
    const std::optional<Outcome> outcome = entry.second.outcome;
    const bool failed = outcome == Outcome::kStuck || outcome == Outcome::kWaiting ||
                        (status.ok() && sweep->skipped().contains(entry.first)) ||
                        (truncated && compacted_ == 0 && outcome == Outcome::kNothing);
    if (!failed && !outcome && !complete) continue;
    progressed |= failed;
    table_.Update(entry.first, [&](LogRow& row) {
      if (complete) row.swept.through_ms = std::max(row.swept.through_ms, choice_.due_through_ms);
      if (complete) row.swept.retry_at = runtime_.Now() + compactor_.options().retry_most;
      if (failed) row.swept.retry_at = std::max(members_retry_at_, AfterBackoff(row.swept.failures));
      row.swept.failures = failed ? row.swept.failures + 1 : 0;
      row.stale = true;
    });
  }
  if (!status.ok()) {
    retry_at_ = AfterBackoff(failures_++);
    return false;
  }
  failures_ = 0;
  const double seconds = std::chrono::duration<double>(runtime_.Now() - began_).count();
  if (seconds > kMinJudgedSweepSeconds && seconds > covered_seconds_ * 2 / 3) too_slow_ = true;
  if (seconds * static_cast<double>(sweepers) < covered_seconds_ / 3) too_slow_ = false;
  const bool has_rest = truncated && progressed;
  const bool of_all = choice_.kind == model::SweepKind::kAll;
  if (of_all || (choice_.kind == model::SweepKind::kKeyed && !has_rest)) {
    swept_all_until_ = began_ + compactor_.options().plan.old_after;
  }
  if (of_all && has_rest) truncated_ = choice_;
  for (const auto& [log, member] : members) {
    if (has_rest && member.urged) Urge(log);
  }
  if (choice_.kind == model::SweepKind::kBusy) return progressed || !urged_.empty();
  return has_rest || truncated_ || !urged_.empty();
}

Task<Status> Sweeper::Pass(OpContext context, SweepShare share, CompactionTold told, CompactionRound& round) {
  if (sweep_ == nullptr && (!urged_.empty() || runtime_.Now() >= retry_at_)) BeginIfDue(share);
  if (sweep_ == nullptr) co_return OkStatus();
  const CompactionObserver observer = [&](const CompactionOutcome& outcome) {
    Member& member = members_.at(outcome.log);
    member.outcome = outcome.kind;
    members_retry_at_ = std::max(members_retry_at_, outcome.retry_at);
    compacted_ += outcome.kind == CompactionOutcome::Kind::kCompacted ? 1 : 0;
    table_.Update(outcome.log, [&outcome](LogRow& row) {
      const bool left = outcome.kind == CompactionOutcome::Kind::kNothing;
      const std::int64_t until_ms = outcome.decision.look_again_ms.value_or(left ? model::kNeverDue : 0);
      row.swept.left_until_ms = outcome.kind == CompactionOutcome::Kind::kStuck ? 0 : until_ms;
    });
    round.files += std::ssize(outcome.files);
    told(member.named, outcome);
  };
  const Status status = co_await sweep_->Step(std::move(context), observer, &round.totals);
  if (!sweep_->done() || End(status, share.sweepers())) round.more = true;
  co_return status;
}

Task<void> Sweeper::Stop() {
  if (sweep_ != nullptr) co_await sweep_->Abandon();
  sweep_.reset();
}

}  // namespace lakestream
