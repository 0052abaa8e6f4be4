#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "lakestream/buffer.h"
#include "lakestream/status.h"

namespace lakestream::server {

/// The fields that every request begins with.
struct RequestPrefix {
  std::int16_t api_key = 0;
  std::int16_t version = 0;
  std::int32_t correlation_id = 0;
};

/// The rest of the header, whose layout depends on the prefix.
struct RequestHeader {
  std::string client_id;  ///< invalid UTF-8 is replaced
  std::size_t size = 0;   ///< of the whole header
};

/// Both take a frame without its size. Errors: invalid_argument.
Result<RequestPrefix> ParseRequestPrefix(ByteSpan frame);
Result<RequestHeader> ParseRequestHeader(ByteSpan frame, bool flexible);

}  // namespace lakestream::server
