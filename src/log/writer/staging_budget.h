#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <optional>

#include "log/writer_options.h"
#include "model/flush.h"

namespace lakestream {

/// Decides which appends are staged, and when the next staged commit may start. Each group of logs is sure of an even
/// share of the bytes, and may also use what the others leave. Guarded by the writer's mutex.
class StagingBudget {
 public:
  StagingBudget(const StagingOptions& options, MonotonicTime now)
      : max_object_bytes_(options.max_object_bytes),
        rate_(static_cast<double>(options.bytes_per_second)),
        window_start_(now) {
    if (rate_ > 0) bytes_.emplace(rate_, rate_, now);
    if (options.commits_per_second > 0) commits_.emplace(options.commits_per_second, kCommitBurst, now);
  }

  /// `queued_bytes`: of all appends that wait to be staged.
  bool Admit(std::int64_t group_id, std::int64_t payload_bytes, std::int64_t queued_bytes, MonotonicTime now) {
    if (now - window_start_ >= std::chrono::seconds(1)) {
      window_start_ = now;
      earlier_groups_ = groups_.size();
      groups_.clear();
    }
    Group& group = groups_[group_id];
    if (now < group.spills_until) return false;
    if (group.commit != commits_started_) group.since_commit = 0;
    group.commit = commits_started_;
    const std::int64_t bytes = payload_bytes + kEntryBytes;
    const bool small =
        group.since_commit + bytes <= max_object_bytes_ && queued_bytes <= kQueuedObjects * max_object_bytes_;
    if (!small || !Affords(group, static_cast<double>(bytes), now)) {
      // What it staged next would only wait behind its object.
      group.spills_until = now + kSpillTime;
      group.since_commit = 0;
      return false;
    }
    group.since_commit += bytes;
    group.used += static_cast<double>(bytes);
    if (bytes_) bytes_->Take(static_cast<double>(bytes), now);
    return true;
  }

  MonotonicTime CommitReady(MonotonicTime now) const { return commits_ ? commits_->ReadyAt(1, now) : now; }
  void StartCommit(MonotonicTime now) {
    ++commits_started_;
    if (commits_) commits_->Take(1, now);
  }

  /// At least what an entry takes in an object's header.
  static constexpr std::int64_t kEntryBytes = 16;

 private:
  static constexpr double kCommitBurst = 50;
  static constexpr std::int64_t kQueuedObjects = 4;
  static constexpr Duration kSpillTime = std::chrono::milliseconds(100);

  struct Group {
    double used = 0;  ///< bytes in this window
    std::uint64_t commit = 0;
    std::int64_t since_commit = 0;
    MonotonicTime spills_until = MonotonicTime::min();
  };

  bool Affords(const Group& group, double bytes, MonotonicTime now) const {
    if (!bytes_ || bytes_->ReadyAt(bytes, now) <= now) return true;
    // Within its share a group may borrow, up to a second of the budget.
    const double share = rate_ / static_cast<double>(std::max(groups_.size(), earlier_groups_));
    return group.used + bytes <= share && bytes_->ReadyAt(bytes - rate_, now) <= now;
  }

  const std::int64_t max_object_bytes_;
  const double rate_;
  std::optional<model::TokenBucket> bytes_;
  std::optional<model::TokenBucket> commits_;
  std::uint64_t commits_started_ = 0;
  MonotonicTime window_start_;
  std::map<std::int64_t, Group> groups_;  ///< those that appended in this window
  std::size_t earlier_groups_ = 0;
};

}  // namespace lakestream
