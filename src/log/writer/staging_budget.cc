#include "log/writer/staging_budget.h"

#include <algorithm>
#include <cmath>
#include <utility>
#include <vector>

namespace lakestream {
namespace {

constexpr double kStagedCommitBurst = 50;
/// A writer at the budget's rate leaves one second unused, and the other absorbs its bursts.
constexpr double kStagedBurstSeconds = 2;
/// Well below the burst, so that a new bulk load is recognized before it has used that up.
constexpr double kRateAverageSeconds = 0.5;
constexpr Duration kRateIdleTime = std::chrono::seconds(4);
/// A log ranks ahead of its group if the group's active logs are this many times as fast, on average.
constexpr double kQuietLogFactor = 4;
constexpr Duration kRankInterval = std::chrono::milliseconds(250);
/// Rates within this factor count as equal, so that equal loads do not take turns.
constexpr double kEqualRateFactor = 1.25;
/// A burst, or a load that starts or ends, raises the average rates for less time than this.
constexpr Duration kOverloadTime = std::chrono::milliseconds(1500);
/// A writer with more open can afford a PUT. Java's default producer has at most 80 KiB open for each partition.
constexpr std::int64_t kManyOpenBytes = 128 << 10;
/// The queue of staged appends holds this many objects or this much of the budget, and as much again for slow writers.
constexpr std::int64_t kQueuedStagedObjects = 4;
constexpr double kQueuedSeconds = 0.25;
constexpr Duration kLargeWriteTime = std::chrono::milliseconds(100);

}  // namespace

StagingBudget::StagingBudget(const StagingOptions& options, MonotonicTime now)
    : max_object_bytes_(options.max_object_bytes),
      budget_(static_cast<double>(options.bytes_per_second)),
      ranked_at_(now),
      forgot_at_(now) {
  if (budget_ > 0) bytes_.emplace(budget_, kStagedBurstSeconds * budget_, now);
  if (options.commits_per_second > 0) commits_.emplace(options.commits_per_second, kStagedCommitBurst, now);
}

double StagingBudget::Rate::At(MonotonicTime now) const {
  const std::chrono::duration<double> elapsed = now - at;
  return per_second > 0 ? per_second * std::exp(-elapsed.count() / kRateAverageSeconds) : 0;
}

double StagingBudget::Rate::Add(std::int64_t bytes, MonotonicTime now) {
  per_second = At(now) + static_cast<double>(bytes) / kRateAverageSeconds;
  at = now;
  return per_second;
}

std::optional<StagingLimit> StagingBudget::Check(std::int64_t group_id, LogId log, std::int64_t payload_bytes,
                                                 std::int64_t queued_bytes, MonotonicTime now) {
  if (now - forgot_at_ >= kRateIdleTime) ForgetIdle(now);
  if (bytes_ && now - ranked_at_ >= kRankInterval) Rank(now);
  const std::int64_t bytes = payload_bytes + kEntryBytes;
  Group& group = groups_[group_id];
  if (group.logs.empty()) group.fitted_at = now;
  group.open_bytes += payload_bytes;
  // The group's rate counts, or a bulk load over many logs would pass for many small writers.
  const double of_log = group.logs[log.value()].Add(bytes, now);
  const double rate =
      std::min(group.rate.Add(bytes, now), kQuietLogFactor * static_cast<double>(group.logs.size()) * of_log);
  if (IsTooLarge(group, bytes, rate, queued_bytes, now)) return StagingLimit::kSize;
  if (bytes_ && IsTooFast(group, rate, queued_bytes, now)) return StagingLimit::kRate;
  return std::nullopt;
}

bool StagingBudget::IsTooFast(const Group& group, double rate, std::int64_t queued_bytes, MonotonicTime now) const {
  // A request waits for its slowest batch, so staging a part of a load helps only a writer of one log that has little
  // in flight. A quiet log is not part of its group's load.
  const bool gains_from_a_part = group.logs.size() == 1 && group.open_bytes <= kManyOpenBytes;
  const bool crowded_out = ranked_at_ - group.fitted_at >= kOverloadTime && rate >= group.rate.per_second;
  return (crowded_out && !gains_from_a_part) || bytes_->TokensAt(now) - static_cast<double>(queued_bytes) < rate;
}

bool StagingBudget::IsTooLarge(Group& group, std::int64_t bytes, double rate, std::int64_t queued_bytes,
                               MonotonicTime now) const {
  const auto recent_bytes = static_cast<std::int64_t>(rate * kRateAverageSeconds);
  const std::int64_t half_queue =
      std::max(kQueuedStagedObjects * max_object_bytes_, static_cast<std::int64_t>(budget_ * kQueuedSeconds));
  const bool queue_full = queued_bytes + std::min(recent_bytes, half_queue) > 2 * half_queue;
  // A client that has waited for a PUT sends a burst. If that went to an object too, it would never be staged again.
  if (bytes_) return queue_full || bytes > 2 * max_object_bytes_;
  if (std::exchange(group.flush, flushes_) != flushes_) group.since_flush = 0;
  group.since_flush += bytes;
  if (recent_bytes <= max_object_bytes_) return queue_full;
  // A large request arrives as many small appends. Otherwise the first ones of each would be staged in vain.
  if (now >= group.large_until && (queue_full || group.since_flush > max_object_bytes_)) {
    group.large_until = now + kLargeWriteTime;
  }
  if (now < group.large_until) group.since_flush = 0;
  return now < group.large_until;
}

void StagingBudget::Charge(std::int64_t bytes, MonotonicTime now) {
  ++flushes_;
  if (bytes_) bytes_->Take(static_cast<double>(bytes), now);
}

void StagingBudget::Rank(MonotonicTime now) {
  ranked_at_ = now;
  std::vector<std::pair<double, Group*>> by_rate;
  by_rate.reserve(groups_.size());
  for (auto& [id, group] : groups_) by_rate.emplace_back(group.rate.At(now), &group);
  std::ranges::sort(by_rate, {}, &std::pair<double, Group*>::first);
  double demand = 0;
  auto next = by_rate.begin();
  for (const auto& [rate, group] : by_rate) {
    for (; next != by_rate.end() && next->first <= kEqualRateFactor * rate; ++next) demand += next->first;
    if (demand <= budget_) group->fitted_at = now;
  }
}

void StagingBudget::ForgetIdle(MonotonicTime now) {
  forgot_at_ = now;
  for (auto& [id, group] : groups_) {
    std::erase_if(group.logs, [now](const auto& log) { return now - log.second.at >= kRateIdleTime; });
  }
  std::erase_if(groups_, [](const auto& group) { return group.second.logs.empty() && group.second.open_bytes == 0; });
}

}  // namespace lakestream
