#pragma once

#include <string>
#include <string_view>

#include "meta/oxia/grpc_transport.h"
#include "meta/oxia/wire.h"

namespace lakestream::oxia {

/// The end of a call, in either of Oxia's error models: private status codes before 0.17, ErrorInfo reasons since.
struct RpcError {
  /// unavailable if a retry may help; not_found for an unknown session; unimplemented if notifications are disabled.
  Status status;
  /// Oxia's own code ended the call, as opposed to the network, a proxy or gRPC.
  bool from_oxia = false;
  bool tls_failure = false;
  ErrorDetails details;

  bool retryable() const { return status.code() == StatusCode::kUnavailable; }
};

/// An ok status counts as unavailable, because streams that should be endless end that way when a server closes.
RpcError ClassifyRpcError(const GrpcStatus& status, std::string_view server);

}  // namespace lakestream::oxia
