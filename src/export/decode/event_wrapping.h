#pragma once

#include <cstdint>

#include "format/json.h"

namespace lakestream {

enum class EventWrapping : std::uint8_t {
  kNone,      ///< a flattened row, or no object
  kEnvelope,  ///< Debezium's, from which transforms may have removed anything but `op`
  kOther,     ///< a change event that cannot be applied
};

/// A flattened row can have scalar columns with the names of an envelope. `after_is_struct`: the value's schema says
/// so.
EventWrapping WrappingOf(const JsonValue& value, bool after_is_struct = false);

}  // namespace lakestream
