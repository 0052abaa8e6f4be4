#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "meta/oxia/rpc_error.h"
#include "meta/oxia/shard_map.h"

namespace lakestream::oxia {

/// Follows the shard assignments of a namespace. They come from one server at a time and carry no version, so a server
/// that is cut off from its cluster reports stale leaders. The directory therefore changes its source when a leader
/// fails, and its leaders are only candidates: ShardWriter confirms one by committing a write.
///
/// Thread safety: requires the client's mutex.
class ShardDirectory {
 public:
  struct Listener {
    std::function<void(std::shared_ptr<const ShardMap>)> on_shards;  ///< the set of shards is new
    std::function<void(ShardId)> on_leader;                          ///< a known leader was replaced
    std::function<void(Status)> on_rejected;  ///< before the first map: every configured server gave a lasting error
  };

  ShardDirectory(Runtime& runtime, GrpcTransport& transport, const OxiaOptions& options, Listener listener);

  void Tick();
  /// Empty while no leader is known.
  const std::string& Leader(ShardId shard) const;
  /// Whether leaders with different addresses are different servers. That holds for the addresses that a coordinator
  /// assigns, but a standalone server reports whichever of its names was dialed.
  bool addresses_identify_servers() const { return coordinated_; }
  /// Reports that a leader is slow or missing, so that another server is asked soon.
  void Suspect() { suspected_ = true; }
  /// Reports a failed call to the shard's leader, and adopts the leader that the error suggests.
  void ReportError(ShardId shard, const RpcError& error);
  /// Why there is no map yet.
  const Status& last_error() const { return last_error_; }

 private:
  struct LeaderEntry {
    std::string current;
    std::string last;  ///< the last one that was not empty
  };

  void Subscribe();
  Status Apply(std::string_view source, std::string_view message);
  void SetLeader(ShardId shard, const std::string& address);
  void Fail(const Status& why, bool lasting);

  Runtime& runtime_;
  GrpcTransport& transport_;
  const OxiaOptions& options_;
  const Listener listener_;

  std::vector<std::string> servers_;  ///< the configured ones, then the leaders that were seen
  std::size_t next_server_ = 0;
  Call stream_;
  MonotonicTime subscribed_at_;
  MonotonicTime retry_at_;
  bool suspected_ = false;
  bool coordinated_ = false;  ///< a server has reported a shard that it does not lead
  int failures_ = 0;
  std::size_t rejections_ = 0;
  Status last_error_;

  std::shared_ptr<const ShardMap> map_;
  std::map<ShardId, LeaderEntry> leaders_;
};

}  // namespace lakestream::oxia
