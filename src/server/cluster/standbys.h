#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "lakestream/buffer.h"
#include "runtime/runtime.h"
#include "server/cluster/cluster_view.h"

namespace lakestream::server {

/// What makes a gateway the holder of a deployment that is only a bucket.
struct HolderRole {
  std::string id;
  /// Reads what the standby with this ID has stored in the bucket.
  std::function<Task<Result<Buffer>>(OpContext, std::string)> read_standby;
  /// Ends the process.
  std::function<void(const Status& why)> give_way;
};

/// What a standby stores, so that the holder can name it.
std::string DescribeStandby(const std::vector<Endpoint>& endpoints);
/// The node ID under which the holder names that standby.
std::int32_t StandbyId(const std::vector<Endpoint>& endpoints);

/// The standbys that probe this gateway (docs/adr/0060-leaders.md). Thread safety: any thread, after SetRole.
class Standbys {
 public:
  explicit Standbys(Runtime& runtime) : runtime_(runtime) {}

  void SetRole(HolderRole role) { role_ = std::move(role); }
  /// Its ID is empty unless this gateway is a holder.
  const HolderRole& role() const { return role_; }

  /// Returns whether the probe is meant for this holder.
  bool NoteProbe(std::string_view text);
  /// What such a probe gets. Of several standbys none hears that the holder is leaving, because the losers would have
  /// to reset their clients' connections.
  std::string_view ProbeResponse() const;
  void NoteLeaving() { leaving_ = true; }
  /// Reads the addresses of new standbys. A probe never supplies any.
  Task<void> ReadAddresses(OpContext context);
  /// Their IDs are in a range of their own, since a standby that takes over continues under the holder's.
  std::vector<Node> List() const;
  /// Whether another gateway has taken over, or has been able to for several seconds.
  bool CanReplaceHolder() const;

 private:
  struct Standby {
    MonotonicTime probed;
    std::optional<MonotonicTime> able_since;
    std::optional<Node> node;
  };

  Runtime& runtime_;
  HolderRole role_;
  std::atomic<bool> leaving_ = false;
  mutable Mutex mutex_;
  std::map<std::string, Standby> standbys_ LS_GUARDED_BY(mutex_);
  bool replaced_ LS_GUARDED_BY(mutex_) = false;
};

}  // namespace lakestream::server
