#include "server/cluster/recent_members.h"

#include <algorithm>

namespace lakestream::server {
namespace {

/// Twice the default of `metadata.max.age.ms`.
constexpr Duration kClientMetadataAge = std::chrono::minutes(10);

}  // namespace

void RecentMembers::Note(const ClusterView& view, MonotonicTime now) {
  const MutexLock lock(mutex_);
  std::erase_if(earlier_, [now](const auto& one) { return one.second <= now; });
  if (is_member_) earlier_[others_] = now + kClientMetadataAge;
  is_member_ = view.self_id >= 0;
  others_.clear();
  for (const Node& node : view.nodes) {
    if (!view.IsSelf(&node)) others_.insert(node.id);
  }
}

bool RecentMembers::OthersMayBeUnknown(MonotonicTime now) const {
  const MutexLock lock(mutex_);
  if (others_.empty()) return false;
  for (const auto& [known, until] : earlier_) {
    if (now < until && std::ranges::find_first_of(known, others_) == known.end()) return true;
  }
  return false;
}

}  // namespace lakestream::server
