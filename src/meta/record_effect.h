#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "lakestream/buffer.h"

namespace lakestream {

/// The effect of a write on the persistent records of a store with one shard.
struct RecordEffect {
  enum class Kind : std::uint8_t { kPut = 1, kDelete = 2, kDeleteRange = 3 };
  Kind kind = Kind::kPut;
  std::string key;
  Buffer value = {};  ///< for kDeleteRange, the exclusive end of the range
  std::int64_t version = 0;
  std::int64_t created_ms = 0;

  /// The range from below to above every valid key.
  static RecordEffect DeleteAll() {
    std::string end(502, '\xff');
    end.back() = '/';
    return {Kind::kDeleteRange, "", Buffer(std::move(end))};
  }

  friend bool operator==(const RecordEffect&, const RecordEffect&) = default;
};

}  // namespace lakestream
