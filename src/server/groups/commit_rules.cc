#include "server/groups/commit_rules.h"

#include <algorithm>

#include "base/parse_number.h"

namespace lakestream::server::groups {
namespace {

constexpr std::size_t kUuidLength = 36;

bool MayBeOldPosition(const DivergingCommit& commit) {
  if (commit.offset > commit.log_end) return true;
  if (commit.started_ms > commit.event_ms) return false;
  if (commit.lowered_for >= kLoweringPeriod) return false;
  // No lowering stores such an offset, so the group has read records of the present history. Unlike the start of some
  // clients and `lowered_for`, that is still known after the coordinator has moved.
  const bool progressed = commit.stored > std::max(commit.history_start, commit.log_start);
  const bool recent = commit.now_ms - commit.event_ms < ToMillis(kLoweringPeriod);
  return !progressed || (commit.started_ms != 0 && recent);
}

}  // namespace

std::string WithStartTime(std::string uuid, std::int64_t started_ms) {
  auto bits = static_cast<std::uint64_t>(std::max<std::int64_t>(started_ms, 0));
  for (std::size_t i = 13; i-- > 0;) {
    if (uuid[i] == '-') continue;
    uuid[i] = "0123456789abcdef"[bits % 16];
    bits /= 16;
  }
  uuid[14] = '7';
  return uuid;
}

std::optional<std::int64_t> StartOfMember(std::string_view member_id) {
  if (member_id.size() <= kUuidLength) return std::nullopt;
  const std::string_view uuid = member_id.substr(member_id.size() - kUuidLength);
  if (uuid[8] != '-' || uuid.substr(13, 2) != "-7") return std::nullopt;
  const std::string digits = std::string(uuid.substr(0, 8)).append(uuid.substr(9, 4));
  return LeadingHex<std::uint64_t>(digits, digits.size());
}

std::int64_t StartOfClient(std::optional<std::int64_t> known, std::string_view member_id, bool opening,
                           std::int64_t now_ms) {
  if (const std::optional<std::int64_t> stamped = StartOfMember(member_id)) return *stamped;
  return known.value_or(opening ? now_ms : 0);
}

std::int64_t OffsetToStore(const DivergingCommit& commit) {
  if (!MayBeOldPosition(commit)) return commit.offset;
  const std::int64_t reached = commit.stored <= commit.log_end ? std::min(commit.stored, commit.offset) : 0;
  // Below the start, the next consumer would apply its reset policy, which may skip to the end.
  return std::max({commit.epoch_end, reached, commit.log_start});
}

void LoweringTimes::Note(std::size_t key, MonotonicTime now) {
  const MutexLock lock(mutex_);
  if (first_.contains(key)) return;
  if (first_.size() == capacity_) {
    // A key stays for a second period, in which its client's commits are stored.
    if (now - first_.at(oldest_first_.front()) < 2 * kLoweringPeriod) return;
    first_.erase(oldest_first_.front());
    oldest_first_.pop_front();
  }
  first_.emplace(key, now);
  oldest_first_.push_back(key);
}

Duration LoweringTimes::Since(std::size_t key, MonotonicTime now) const {
  const MutexLock lock(mutex_);
  const auto found = first_.find(key);
  return found == first_.end() ? Duration::zero() : now - found->second;
}

}  // namespace lakestream::server::groups
