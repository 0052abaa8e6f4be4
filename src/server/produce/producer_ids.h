#pragma once

#include <cstdint>

#include "meta/metadata_store.h"
#include "runtime/semaphore.h"
#include "server/cluster/zone.h"

namespace lakestream::server {

/// Hands out producer IDs that are unique in the deployment, from blocks reserved in the metadata store.
/// Thread safety: any thread.
class ProducerIds {
 public:
  ProducerIds(Runtime& runtime, MetadataStore& metadata) : runtime_(runtime), metadata_(metadata), mutex_(runtime) {}

  /// Errors: the store's.
  Task<Result<std::int64_t>> Next(OpContext context, ZoneId zone);

 private:
  Task<Status> ReserveBlock(OpContext context);

  Runtime& runtime_;
  MetadataStore& metadata_;
  AsyncMutex mutex_;  ///< guards the members below
  std::int64_t next_ = 0;
  std::int64_t end_ = 0;
};

}  // namespace lakestream::server
