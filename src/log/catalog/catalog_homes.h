#pragma once

#include <memory>

#include "lakestream/stream.h"
#include "log/log_homes.h"
#include "meta/metadata_store.h"

namespace lakestream {

inline constexpr std::size_t kMaxFileNameBytes = 255;

/// Whether both this project and Ursa would keep the files of a new stream in {namespace}/{name}.
bool HasPlainDirectory(const StreamIdentifier& id);

/// Looks a log's stream up by the log's registration and the stream's config, in whatever state that is: what was
/// dropped can be read until its logs are gone. Keeps the answers, since they never change.
class CatalogHomes final : public LogHomes {
 public:
  explicit CatalogHomes(MetadataStore& meta);
  /// Shares the cache of `other`, and reads what is missing from `meta`.
  CatalogHomes(MetadataStore& meta, const CatalogHomes& other) : meta_(meta), cache_(other.cache_) {}

  Task<Result<LogHome>> Find(OpContext context, LogId log) override;
  /// Caches the home of each log of a stream that was read from the catalog. The records that Find would read can be on
  /// other shards than the log, and their failure must not stop it. Not for logs that Ursa may have compacted.
  void Remember(const StreamMetadata& stream);
  /// True if the log's home is cached, which implies that its ID was allocated.
  bool Knows(LogId log) const;

 private:
  class Cache;

  MetadataStore& meta_;
  const std::shared_ptr<Cache> cache_;
};

}  // namespace lakestream
