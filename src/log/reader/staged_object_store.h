#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "format/pack.h"
#include "log/reader/cache_budget.h"
#include "log/reader/recency_map.h"
#include "log/reader/single_flight.h"
#include "meta/metadata_store.h"
#include "objstore/object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// The WAL root, in which the location of a pack's member can be read like an object: from its staged record while that
/// exists, and then from its pack. Every such read is verified. Packs are fetched in blocks, which are cached, because
/// maintenance reads most of their members. LogReader uses PackReader instead. Thread safety: any thread.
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
  struct Item {
    Buffer bytes;
    CacheBudget::Slot slot;
  };

  Task<Result<Buffer>> GetOfMember(OpContext context, PackMember member, ByteRange range);
  Task<Result<ObjectInfo>> HeadOfMember(OpContext context, PackMember member);
  Task<Result<Buffer>> ReadMember(OpContext context, PackMember member);
  Task<Result<Buffer>> ReadFromPack(OpContext context, PackMember member);
  Task<Result<Buffer>> ReadThroughBlocks(OpContext context, PackMember member);
  Task<Result<Buffer>> ReadAlone(OpContext context, PackMember member);
  Task<Result<Buffer>> FetchBlock(OpContext context, std::string pack, std::uint64_t block);
  std::optional<Buffer> Cached(const std::string& key);
  void Keep(const std::string& key, Buffer bytes);
  void Forget(const std::string& key);

  Runtime& runtime_;
  MetadataStore& meta_;
  BackgroundTasks inline_;  ///< never started: it only lets a read leave the stuck fetch of a more patient one
  SingleFlight<Buffer> fetches_;

  CacheBudget own_budget_;
  CacheBudget& budget_;                  ///< its mutex guards the following
  RecencyMap<std::string, Item> cache_;  ///< blocks of packs, and large staged members
  std::int64_t cached_bytes_ = 0;
};

}  // namespace lakestream
