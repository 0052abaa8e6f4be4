#pragma once

#include <algorithm>
#include <cstdint>
#include <map>

#include "log/cursor/offset_set.h"

namespace lakestream::iceberg {

/// Offsets of a topic's partitions, in compressed bitmaps. Not thread-safe.
class TopicOffsets {
 public:
  bool Contains(int partition, std::int64_t offset) const {
    const auto found = partitions_.find(partition);
    return found != partitions_.end() && found->second.Contains(Offset(offset));
  }

  /// Requires: the set does not have the offset, which is non-negative and below the highest number.
  void Add(int partition, std::int64_t offset) {
    ++size_;
    partitions_[partition].Add(Offset(offset), Offset(offset + 1));
  }

  std::int64_t size() const { return size_; }

  /// Sets that have only been added to are encoded alike if they are equal.
  friend bool operator==(const TopicOffsets& a, const TopicOffsets& b) {
    const auto same = [](const auto& x, const auto& y) {
      return x.first == y.first && x.second.Encode() == y.second.Encode();
    };
    return a.size_ == b.size_ && std::ranges::equal(a.partitions_, b.partitions_, same);
  }

 private:
  std::map<int, OffsetSet> partitions_;
  std::int64_t size_ = 0;
};

}  // namespace lakestream::iceberg
