#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string>

#include "meta/memory/memory_metadata_backend.h"
#include "meta/metadata_store.h"
#include "runtime/gate.h"

namespace lakestream::sim {

/// The far side: which sessions were heard of, and when. Ends those that were silent for too long.
class HeartbeatServer {
 public:
  HeartbeatServer(Runtime& runtime, std::shared_ptr<MemoryMetadataBackend> backend);
  /// Looks for silent sessions until its runtime goes.
  void Start();
  /// False where the session has ended.
  bool Heard(const std::string& session, Duration timeout);

 private:
  struct Known {
    MonotonicTime heard;
    Duration timeout{};
  };
  Task<void> Watch();

  Runtime& runtime_;
  std::shared_ptr<MemoryMetadataBackend> backend_;
  std::map<std::string, Known> sessions_;
  Gate gate_;
};

/// Sessions as a remote store has them: kept by heartbeats to each shard on which they have records; provably alive while
/// the last answered one was sent less than two thirds of the time-out ago, by boottime. Writes are not guarded.
class HeartbeatMetadataStore final : public ForwardingMetadataStore {
 public:
  /// `inner`, through which the heartbeats go, and `server` outlive this.
  /// `on_early_close` gets the partition of each index put that is in flight when its live session is closed.
  HeartbeatMetadataStore(Runtime& runtime, MetadataStore& inner, HeartbeatServer& server,
                         std::function<void(const Partition&)> on_early_close = nullptr);
  Task<Result<WriteAnswer>> CreateEphemeral(OpContext context, Partition partition, std::string key, Buffer value,
                                            std::shared_ptr<MetadataSession> session) override;
  Task<std::vector<Result<SequencedPutAnswer>>> SequencedPut(OpContext context,
                                                             std::vector<SequencedPutRequest> requests) override;
  Task<Result<std::shared_ptr<MetadataSession>>> OpenSession(OpContext context, Duration timeout) override;
  MetadataCapabilities capabilities() const override;

 private:
  class Session;
  Task<void> Beat(std::shared_ptr<Session> session);

  Runtime& runtime_;
  HeartbeatServer& server_;
  const std::function<void(const Partition&)> on_early_close_;
  std::map<std::string, std::map<ShardId, Partition>> shards_;         ///< where each session has created records
  std::list<std::multimap<std::string, Partition>> puts_in_flight_;  ///< for each call, by session
  Gate gate_;
};

}  // namespace lakestream::sim
