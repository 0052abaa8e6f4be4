#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "meta/metadata_store.h"
#include "meta/postgres/witness.h"
#include "objstore/object_store.h"

namespace lakestream {

inline constexpr std::string_view kWitnessFolder = ".lakestream-commits/";

inline bool IsWitnessKey(std::string_view key) { return key.starts_with(kWitnessFolder); }

/// The commit counts of PostgreSQL's writers, as empty objects in the WAL root (docs/format/postgres.md). A restore
/// changes the owner ID, and so begins without witnesses.
class RootWitnesses final : public postgres::WitnessStore {
 public:
  /// Earlier releases would take any other name among the counts for a damaged one, so timelines are kept beside them.
  enum class Kind : std::uint8_t { kCounts, kTimelines };

  /// `root` outlives this.
  RootWitnesses(ObjectStore& root, std::string_view owner_id, Kind kind = Kind::kCounts);

  Task<Status> Add(OpContext context, std::string name) override;
  /// Adds an empty name if there are too many to list, so that the result never passes for complete.
  Task<Result<std::vector<std::string>>> List(OpContext context) override;
  Task<Status> Remove(OpContext context, std::vector<std::string> names) override;
  Task<Status> RemoveAll(OpContext context);

 private:
  ObjectStore& root_;
  const std::string prefix_;
};

/// Gives a PostgreSQL store both kinds. Errors: as AttachWitnessStores.
Task<Status> AttachRootWitnesses(MetadataStore& store, ObjectStore& root, std::string_view owner_id);

}  // namespace lakestream
