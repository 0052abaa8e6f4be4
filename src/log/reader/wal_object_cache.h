#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "format/wal_object.h"
#include "lakestream/buffer.h"
#include "lakestream/status.h"
#include "lakestream/task.h"
#include "lakestream/types.h"
#include "log/reader/cache_budget.h"
#include "log/reader/extent_cache.h"
#include "log/reader/single_flight.h"
#include "log/reader/wal_directory_cache.h"
#include "log/reader_options.h"
#include "model/read_plan.h"
#include "objstore/object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

enum class PartPurpose : std::uint8_t {
  kEntries,
  kBacklog,    ///< entries for a lagging reader
  kSweep,      ///< entries for maintenance, which goes on to read most of each pack
  kHeaders,    ///< no payloads are fetched
  kReadAhead,  ///< the payloads go to the cache only, and AppendTo is not called
};

/// What a reader knows of a WAL object before it has the directory.
struct WalOpenRequest {
  std::string name;
  std::uint64_t region_bytes = 0;     ///< the payload region according to the index record; unused for legacy objects
  std::optional<LogId> log;           ///< none: the complete directory is needed
  std::uint64_t header_estimate = 0;  ///< 0 if unknown
  std::uint64_t section_bytes = 0;    ///< payload bytes of the logs being read
  std::uint64_t wanted_bytes = 0;     ///< the part of those that this read is expected to take
  std::uint64_t gap_bytes = 0;        ///< an estimate of what a bucket's range would include between those sections
  PartPurpose purpose = PartPurpose::kEntries;
};

/// Fetches WAL objects and caches their directories and payload ranges. What is fetched follows what is wanted of an
/// object (model::PlanFetch), and concurrent readers share a GET. Thread safety: any thread.
/// Errors of the fetching calls: not_found, corrupt, unavailable.
class WalObjectCache {
 public:
  using Extents = std::vector<ExtentCache::ExtentPtr>;

  /// Payloads count against `budget`; directories may take a third of its limit in addition. `background` may be null.
  /// `backlog`, if given, is the same store for lagging readers and read-ahead. All but the options outlive this.
  WalObjectCache(Runtime& runtime, ObjectStore& store, const ReaderOptions& options, CacheBudget& budget,
                 BackgroundTasks* background = nullptr, ObjectStore* backlog = nullptr);

  /// A directory that covers the request's log.
  Task<Result<FetchedObjectPtr>> Open(OpContext context, WalOpenRequest request);
  /// The complete directory. `region_bytes`: what an index record says of the payload region.
  Task<Result<FetchedObjectPtr>> Open(OpContext context, std::string name, std::uint64_t region_bytes);

  /// The extents that cover `ranges`, each with one buffer. The size of a pack is unknown, so its extents may have fewer
  /// bytes than their ranges. Requires: `ranges` are ascending, disjoint, not empty and within `object_bytes`; `name`
  /// outlives the call.
  Task<Result<Extents>> Payloads(OpContext context, const std::string& name, std::optional<std::uint64_t> object_bytes,
                                 std::vector<model::PayloadRange> ranges, PartPurpose purpose);

  /// Caches an object that this process has written, if `is_wanted` is true for one of its logs.
  void AddWritten(const std::string& name, const BufferChain& bytes, const std::function<bool(LogId)>& is_wanted);

  /// Drops all that is kept of the object. For whoever finds it damaged: that may have happened on its way here.
  void Forget(const std::string& name);

  const WalDirectoryCache& directories() const { return directories_; }
  /// Also holds the verified members of packs that were written or read as staged records, under their locations.
  ExtentCache& payloads() { return payloads_; }

 private:
  bool WantsWhole(const WalOpenRequest& request);
  ObjectStore& StoreFor(PartPurpose purpose) {
    return purpose == PartPurpose::kBacklog || purpose == PartPurpose::kReadAhead ? backlog_ : store_;
  }

  Task<Result<FetchedObjectPtr>> FetchWhole(OpContext context, WalOpenRequest request, bool verify_size);
  Task<Result<FetchedObjectPtr>> FetchHeader(OpContext context, WalOpenRequest request);
  Task<Result<std::vector<Buffer>>> FetchRange(OpContext context, std::string name, model::PayloadRange range,
                                               PartPurpose purpose, bool may_be_short);

  ObjectStore& store_;
  ObjectStore& backlog_;
  const ReaderOptions options_;
  const std::uint64_t cache_bytes_;
  const std::uint64_t block_bytes_;
  WalDirectoryCache directories_;
  ExtentCache payloads_;
  SingleFlight<FetchedObjectPtr> opens_;
};

/// What the extents have of the range. It is copied out of a buffer larger than `max_pinned`, so that a small result
/// does not keep that in memory.
Buffer BytesOfExtents(const WalObjectCache::Extents& extents, model::PayloadRange range, std::uint64_t max_pinned);

}  // namespace lakestream
