#pragma once

#include <memory>
#include <string>
#include <vector>

#include "meta/metadata_store.h"
#include "runtime/event.h"
#include "runtime/runtime.h"

namespace lakestream::sim {

class World;

/// The metadata shard that has no leader now, if any.
struct ShardOutage {
  ShardId shard = -1;
  std::shared_ptr<Event> ended;  ///< null while every shard is up
};

/// Calls to a failed shard hang until it is back or their context ends, and then fail. Half of the index puts have been
/// applied all the same. Covers the calls that writers, leases and heartbeats make.
class OutageMetadataStore final : public ForwardingMetadataStore {
 public:
  OutageMetadataStore(MetadataStore& inner, const ShardOutage& outage)
      : ForwardingMetadataStore(inner), outage_(outage) {}

  Task<Result<std::vector<ReadAnswer>>> Read(OpContext context, std::vector<ReadRequest> requests) override;
  Task<Result<WriteAnswer>> CreateEphemeral(OpContext context, Partition partition, std::string key, Buffer value,
                                            std::shared_ptr<MetadataSession> session) override;
  Task<Status> Delete(OpContext context, Partition partition, std::string key, WriteGuard guard) override;
  Task<Result<KeyPage>> List(OpContext context, KeyRange range, std::string cursor, int limit) override;
  Task<Result<ScanPage>> Scan(OpContext context, KeyRange range, std::string cursor, int limit) override;
  Task<std::vector<Result<SequencedPutAnswer>>> SequencedPut(OpContext context,
                                                             std::vector<SequencedPutRequest> requests) override;
  Task<Status> Barrier(OpContext context, Partition partition) override;

 private:
  bool Down(const Partition& partition) const { return outage_.ended && ShardIdOf(partition) == outage_.shard; }
  Task<Status> Hang(OpContext context, StatusCode code);

  const ShardOutage& outage_;
  bool apply_next_ = false;
};

/// Takes one shard after another down for up to 40 s, until the clients have finished.
Task<void> RunShardOutages(World& world);

}  // namespace lakestream::sim
