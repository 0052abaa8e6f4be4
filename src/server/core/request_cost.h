#pragma once

#include <cstdint>

#include "kafka/protocol/api_key.h"
#include "kafka/protocol/codec.h"

namespace lakestream::server {

/// The memory that decoding and handling a request take, with a response that has one result for each element. Nothing
/// is allocated to find it. Errors: resource_exhausted (the request exceeds its API's limits), invalid_argument.
Result<std::int64_t> RequestCost(kafka::protocol::ApiKey api, const kafka::protocol::MessageLayout& layout,
                                 const Buffer& body, std::int16_t version);

}  // namespace lakestream::server
