#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string_view>

#include "lakestream/stream.h"
#include "log/gc/object_names.h"
#include "meta/metadata_store.h"
#include "objstore/object_store.h"
#include "runtime/runtime.h"

namespace lakestream {

/// The stream in whose directory a file of Ursa's compaction service lies; nothing for any other key.
std::optional<StreamIdentifier> StreamOfUrsaFile(std::string_view key);

/// Which of Ursa's files count as the deployment's own after the takeover, and are collected once nothing references
/// them (docs/adr/0017-adoption.md). An instance never changes an answer, so use one for each pass.
/// Thread safety: none.
class AdoptedFiles {
 public:
  AdoptedFiles(Runtime& runtime, MetadataStore& meta) : runtime_(runtime), meta_(meta) {}

  /// Looks up the streams of these objects of the compacted root. It reads nothing unless one is Ursa's.
  Task<Status> Learn(OpContext context, std::span<const ObjectInfo> objects);
  /// As lakestream::ReferenceOf, and also of those of Ursa's files that Learn has found to be the deployment's.
  std::optional<std::uint64_t> ReferenceOf(ObjectRoot root, std::string_view key) const;

 private:
  Task<Result<bool>> OwnsDirectory(OpContext context, StreamIdentifier id);

  Runtime& runtime_;
  MetadataStore& meta_;
  std::optional<bool> taken_over_;
  std::map<StreamIdentifier, bool> owned_;
};

}  // namespace lakestream
