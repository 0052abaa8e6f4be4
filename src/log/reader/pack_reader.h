#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "format/pack.h"
#include "log/reader/wal_object_cache.h"
#include "meta/metadata_store.h"

namespace lakestream {

/// Reads members of one pack together: from their staged records while those exist, and then from the pack
/// (docs/adr/0054). Each member is verified. Thread safety: any thread.
class PackReader {
 public:
  struct Wanted {
    const PackMember* member = nullptr;
    const std::string* location = nullptr;
    /// Errors: not_found, corrupt, and the stores'. Empty until it has been read.
    Result<Buffer> bytes = Buffer();
    bool looked_up = false;  ///< the metadata store has been asked for its staged record
  };

  /// All outlive this.
  PackReader(Runtime& runtime, MetadataStore& meta, WalObjectCache& objects, BackgroundTasks* background)
      : meta_(meta), objects_(objects), lookups_(runtime, background) {}

  /// Read-ahead only fills the cache. Requires: the members are ordered by their offsets.
  Task<void> Read(OpContext context, std::span<Wanted> members, PartPurpose purpose);

 private:
  using Members = std::vector<Wanted*>;
  using Staged = std::shared_ptr<const std::vector<Result<Buffer>>>;

  Task<void> ReadStaged(OpContext context, Members members);
  Task<Result<Staged>> LookUp(OpContext context, std::vector<PackMember> members);
  Task<void> ReadPacked(OpContext context, std::span<Wanted* const> members, PartPurpose purpose);

  MetadataStore& meta_;
  WalObjectCache& objects_;
  SingleFlight<Staged> lookups_;
};

}  // namespace lakestream
