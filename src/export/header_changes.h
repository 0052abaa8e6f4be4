#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <vector>

namespace lakestream {

/// The parts of a CSV stream that follow a header line with other columns than the table's. Each lasts until the
/// table's own header line appears again.
///
/// In a stream of one partition a position is an offset. Otherwise it is a record's timestamp: a file's header line is
/// in one partition and its rows are in all, and nothing else relates them. Doubt counts as a change.
class HeaderChanges {
 public:
  /// Alternately the first position of a part and the first after it. The last part may have no end.
  static HeaderChanges FromBounds(const std::vector<std::int64_t>& bounds);
  std::vector<std::int64_t> Bounds() const;

  /// Header lines may be added in any order, and more than once.
  void AddOtherHeader(std::int64_t position);
  /// `shared`: rows of the preceding file may have the same position.
  void AddOwnHeader(std::int64_t position, bool shared);
  /// Forgets all but the last `parts`.
  void KeepLast(std::size_t parts);

  bool Covers(std::int64_t position) const;
  bool empty() const { return changed_from_.empty(); }
  /// Whether the last part has no end yet.
  bool open() const { return !empty() && changed_from_.rbegin()->second; }

 private:
  void LimitSize();

  std::map<std::int64_t, bool> changed_from_;
};

}  // namespace lakestream
