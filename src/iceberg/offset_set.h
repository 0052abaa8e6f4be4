#pragma once

#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <utility>

namespace lakestream::iceberg {

/// Offsets of a topic's partitions, as runs of consecutive ones. Not thread-safe.
class OffsetSet {
 public:
  bool Contains(int partition, std::int64_t offset) const {
    const auto after = runs_.upper_bound({partition, offset});
    return after != runs_.begin() && std::prev(after)->first.first == partition && offset <= std::prev(after)->second;
  }

  /// Requires: the set does not have the offset, which is below the highest number.
  void Add(int partition, std::int64_t offset) {
    ++size_;
    std::int64_t last = offset;
    auto after = runs_.upper_bound({partition, offset});
    if (after != runs_.end() && after->first == std::pair(partition, offset + 1)) {
      last = after->second;
      after = runs_.erase(after);
    }
    if (after != runs_.begin() && std::prev(after)->first.first == partition &&
        std::prev(after)->second + 1 == offset) {
      std::prev(after)->second = last;
    } else {
      runs_.emplace_hint(after, std::pair(partition, offset), last);
    }
  }

  std::int64_t size() const { return size_; }
  std::size_t runs() const { return runs_.size(); }

  friend bool operator==(const OffsetSet&, const OffsetSet&) = default;

 private:
  std::map<std::pair<int, std::int64_t>, std::int64_t> runs_;  // from a partition and a first offset to the last
  std::int64_t size_ = 0;
};

}  // namespace lakestream::iceberg
