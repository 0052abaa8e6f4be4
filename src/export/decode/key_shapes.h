#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

// A row of Debezium's source gets other key bytes when a column of its key is renamed, added, moved or given another
// kind of type. The key's shape changes with them. docs/format/tables.md gives the notation.

namespace lakestream {

inline constexpr std::size_t kMaxKeyShapes = 32;

/// The names and kinds of a JSON key's members. Keys without names share one shape.
std::string ShapeOfKey(std::string_view key);

/// Returns whether `shapes` has grown. A null member matches every kind, and takes the first that it meets.
bool AddKeyShape(const std::string& shape, std::vector<std::string>& shapes);

}  // namespace lakestream
