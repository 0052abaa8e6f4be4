#pragma once

#include <utility>

namespace lakestream {

/// Keeps the node that was last erased from a map for the next insertion. For maps whose entries come and go with
/// each request. Not thread-safe.
template <class Map>
class SpareNode {
 public:
  typename Map::iterator FindOrAdd(Map& map, const typename Map::key_type& key) {
    if (spare_.empty()) return map.try_emplace(key).first;
    if (const auto found = map.find(key); found != map.end()) return found;
    auto node = spare_.extract(spare_.begin());
    node.key() = key;
    return map.insert(std::move(node)).position;
  }
  /// The next entry that is added starts with this one's value.
  void Erase(Map& map, typename Map::iterator entry) {
    spare_.clear();
    spare_.insert(map.extract(entry));
  }

 private:
  Map spare_;  ///< not a node handle, which g++ 12 cannot declare inside the class that defines the map's values
};

}  // namespace lakestream
