#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <string_view>

#include "kafka/protocol/api_key.h"
#include "kafka/protocol/codec.h"
#include "runtime/event.h"
#include "server/core/request_context.h"

namespace lakestream::sim {

/// The gateway's end of a connection without a socket. It needs no login.
struct SimulatedConnection {
  /// Shared pools charge `pool_user`.
  SimulatedConnection(std::uint64_t id, std::string pool_user);

  server::ClientSession session;
  std::stop_source closed;
  bool closed_by_gateway = false;
  std::shared_ptr<Event> turn;  ///< set when the next request may start
};

/// The client's side of the framing, for one version of an API.
struct ApiVersion {
  template <class Request>
  static ApiVersion Of(std::int16_t version) {
    return {Request::kApiKey, version, version >= Request::kFirstFlexibleVersion, &Request::kLayout,
            &Request::Response::kLayout};
  }

  // The pointers are to this API's messages.
  Buffer EncodeRequest(std::string_view client_id, const void* request) const;
  void DecodeResponse(const Buffer& frame, void* response) const;

  kafka::protocol::ApiKey key;
  std::int16_t version;
  bool flexible;
  const kafka::protocol::MessageLayout* request_layout;
  const kafka::protocol::MessageLayout* response_layout;
};

}  // namespace lakestream::sim
