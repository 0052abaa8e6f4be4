#include "meta/oxia/shard_map.h"

#include <xxhash.h>

#include <algorithm>
#include <set>

namespace lakestream::oxia {

std::uint32_t RoutingHash(std::string_view partition) {
  return static_cast<std::uint32_t>(XXH3_64bits(partition.data(), partition.size()));
}

Result<std::vector<ShardMap::Shard>> ShardMap::ShardsOf(const std::vector<Assignment>& assignments) {
  // Bounds the search for a partition of each shard to about a million names.
  constexpr std::uint64_t kMinHashesPerShard = 4096;
  std::vector<Shard> shards;
  std::set<ShardId> ids;
  for (const Assignment& assignment : assignments) {
    shards.push_back(Shard{assignment.shard, assignment.min_hash, assignment.max_hash});
    ids.insert(assignment.shard);
  }
  std::ranges::sort(shards, {}, &Shard::min_hash);
  std::uint64_t next = 0;
  bool valid = ids.size() == shards.size();
  for (const Shard& shard : shards) {
    valid = valid && shard.min_hash == next && shard.max_hash >= next + kMinHashesPerShard - 1;
    next = std::uint64_t{shard.max_hash} + 1;
  }
  if (!valid || next != std::uint64_t{1} << 32) {
    return Unavailable("Oxia shard assignments do not divide the hash range").With("shards", shards.size());
  }
  return shards;
}

ShardMap::ShardMap(std::vector<Shard> shards, std::uint64_t epoch)
    : shards_(std::move(shards)), epoch_(epoch), partitions_(shards_.size(), Partition::Named("")) {
  for (std::size_t left = shards_.size(), i = 0; left > 0; ++i) {
    const std::string name = "shard-" + std::to_string(i);
    Partition& partition = partitions_[IndexOfHash(RoutingHash(name))];
    if (!partition.name().empty()) continue;
    partition = Partition::Named(name);
    --left;
  }
}

std::size_t ShardMap::IndexOfHash(std::uint32_t hash) const {
  return static_cast<std::size_t>(std::ranges::lower_bound(shards_, hash, {}, &Shard::max_hash) - shards_.begin());
}

std::vector<ShardId> ShardMap::SuccessorsOf(const Shard& former) const {
  std::vector<ShardId> ids;
  for (std::size_t i = IndexOfHash(former.min_hash); i <= IndexOfHash(former.max_hash); ++i)
    ids.push_back(shards_[i].id);
  return ids;
}

bool ShardMap::ShowsSplit() const {
  const std::uint64_t width = std::uint64_t{UINT32_MAX} / shards_.size() + 1;
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    if (shards_[i].min_hash != i * width || (i > 0 && shards_[i].id - 1 != shards_[i - 1].id)) return true;
  }
  return false;
}

const ShardMap::Shard* ShardMap::Find(ShardId id) const {
  const auto found = std::ranges::find(shards_, id, &Shard::id);
  return found == shards_.end() ? nullptr : &*found;
}

}  // namespace lakestream::oxia
