#pragma once

#include <cstdint>
#include <map>
#include <set>

#include "base/mutex.h"
#include "runtime/runtime.h"
#include "server/cluster/cluster_view.h"

namespace lakestream::server {

/// The sets of gateways that clients may still take for the cluster. Any gateway serves any Fetch, so nothing tells a
/// consumer that one has joined. Thread safety: any thread.
class RecentMembers {
 public:
  void Note(const ClusterView& view, MonotonicTime now);
  /// Whether there are other gateways, and a client may know none of them.
  bool OthersMayBeUnknown(MonotonicTime now) const;

 private:
  mutable Mutex mutex_;
  bool is_member_ LS_GUARDED_BY(mutex_) = false;
  std::set<std::int32_t> others_ LS_GUARDED_BY(mutex_);
  /// Earlier values of `others_`, with the time by which clients have replaced them.
  std::map<std::set<std::int32_t>, MonotonicTime> earlier_ LS_GUARDED_BY(mutex_);
};

}  // namespace lakestream::server
