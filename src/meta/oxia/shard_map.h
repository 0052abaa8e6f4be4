#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "meta/oxia/wire.h"

namespace lakestream::oxia {

/// Oxia's routing hash: the low 32 bits of XXH3.
std::uint32_t RoutingHash(std::string_view partition);

/// Which shard holds which partitions. Immutable.
class ShardMap {
 public:
  struct Shard {
    ShardId id = 0;
    std::uint32_t min_hash = 0;
    std::uint32_t max_hash = 0;  ///< inclusive
    friend bool operator==(const Shard&, const Shard&) = default;
  };

  /// Sorts the assignments by hash. Errors: unavailable unless distinct shards cover every hash exactly once.
  static Result<std::vector<Shard>> ShardsOf(const std::vector<Assignment>& assignments);

  /// Requires: `shards` is a result of ShardsOf.
  ShardMap(std::vector<Shard> shards, std::uint64_t epoch);

  const std::vector<Shard>& shards() const { return shards_; }
  std::uint64_t epoch() const { return epoch_; }
  /// A partition of each shard, in the order of shards().
  const std::vector<Partition>& partitions() const { return partitions_; }

  std::size_t IndexOfHash(std::uint32_t hash) const;
  ShardId ShardOf(const Partition& partition) const { return shards_[IndexOfHash(RoutingHash(partition.name()))].id; }
  /// The shards that hold a part of the hashes of `former`.
  std::vector<ShardId> SuccessorsOf(const Shard& former) const;
  /// False if the shards are as Oxia creates them: equally wide, and numbered in order. A split of all can look so too.
  bool ShowsSplit() const;
  /// Null if the shard is not in the map.
  const Shard* Find(ShardId id) const;

 private:
  std::vector<Shard> shards_;
  std::uint64_t epoch_;
  std::vector<Partition> partitions_;
};

}  // namespace lakestream::oxia
