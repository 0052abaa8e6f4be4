#pragma once

#include <cstddef>
#include <cstdint>

#include "kafka/protocol/codec.h"

namespace lakestream::kafka::protocol {

struct MessageSize {
  std::size_t entries = 0;     ///< of the outermost arrays, such as topics or groups
  std::size_t elements = 0;    ///< of all arrays, the entries included
  std::size_t text_bytes = 0;  ///< of all strings once they are decoded, at most
};

/// Checks a message as Decode does, but allocates nothing. It stops at the first array or string that exceeds `limit`.
/// Errors: resource_exhausted for that, and otherwise those of Decode.
Result<MessageSize> Measure(const MessageLayout& layout, const Buffer& body, std::int16_t version,
                            const MessageSize& limit);

}  // namespace lakestream::kafka::protocol
