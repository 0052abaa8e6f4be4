#pragma once

#include <cstddef>
#include <string>

#include "lakestream/buffer.h"

// What values take on the heap, with the allocator's overhead.

namespace lakestream::server::groups {

/// What a node of a map takes beyond its value, together with an entry in the index that most maps of a group have.
inline constexpr std::size_t kMapNodeBytes = 112;

inline std::size_t HeapBytes(const std::string& text) {
  return text.capacity() > std::string().capacity() ? text.capacity() + 24 : 0;
}

inline std::size_t HeapBytes(const Buffer& bytes) { return bytes.empty() ? 0 : bytes.size() + 96; }

}  // namespace lakestream::server::groups
