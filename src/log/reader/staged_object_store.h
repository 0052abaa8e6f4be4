#pragma once

#include <cstdint>
#include <string>

#include "log/reader/pack_reader.h"

namespace lakestream {

/// The WAL root for maintenance, in which the location of a pack's member can be read like an object.
/// Thread safety: any thread.
class StagedObjectStore final : public ForwardingObjectStore {
 public:
  /// What it caches counts toward `shared`, unless that is too small for a sweep. `shared` outlives every call, and
  /// must not be used once this is destroyed.
  StagedObjectStore(Runtime& runtime, MetadataStore& meta, ObjectStore& wal, CacheBudget* shared = nullptr);

  Task<Result<Buffer>> Get(OpContext context, std::string key, ByteRange range) override;
  Task<Result<ObjectTail>> GetTail(OpContext context, std::string key, std::uint64_t length) override;
  /// A member has no modification time.
  Task<Result<ObjectInfo>> Head(OpContext context, std::string key) override;

 private:
  Task<Result<Buffer>> GetOfMember(OpContext context, PackMember member, ByteRange range);
  Task<Result<ObjectInfo>> HeadOfMember(OpContext context, PackMember member);

  BackgroundTasks inline_;  ///< never started: it only lets a read leave the stuck fetch of a more patient one
  CacheBudget own_budget_;
  WalObjectCache objects_;
  PackReader packs_;
};

}  // namespace lakestream
