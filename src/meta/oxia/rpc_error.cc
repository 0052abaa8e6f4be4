#include "meta/oxia/rpc_error.h"

namespace lakestream::oxia {
namespace {

enum RpcCode {
  kRpcInvalidArgument = 3,
  kRpcPermissionDenied = 7,
  kRpcUnimplemented = 12,
  kRpcUnauthenticated = 16,
  kFirstLegacyCode = 100,
  kLegacySessionNotFound = 108,
  kLegacyInvalidSessionTimeout = 109,
  kLegacyNamespaceNotFound = 110,
  kLegacyNotificationsNotEnabled = 111,
  kLastLegacyCode = 112,
};

Status StatusOfRpc(int code, std::string_view reason) {
  if (code == kLegacySessionNotFound || reason == "SESSION_NOT_FOUND") return NotFound("Oxia session does not exist");
  if (code == kLegacyNamespaceNotFound || reason == "NAMESPACE_NOT_FOUND") {
    return InvalidArgument("Oxia namespace does not exist");
  }
  if (code == kLegacyNotificationsNotEnabled || reason == "NOTIFICATIONS_NOT_ENABLED") {
    return Unimplemented("Oxia notifications are disabled for the namespace");
  }
  switch (code) {
    case kRpcUnauthenticated: return PermissionDenied("Oxia requires a valid bearer token");
    case kRpcPermissionDenied:
      return PermissionDenied("Oxia denied access; the URL must use the addresses in the cluster's configuration");
    case kRpcUnimplemented: return InvalidArgument("the server is not an Oxia data server of version 0.15 or later");
    case kRpcInvalidArgument:
    case kLegacyInvalidSessionTimeout: return InvalidArgument("Oxia rejected the request");
    default: return Unavailable("Oxia is unavailable");
  }
}

}  // namespace

RpcError ClassifyRpcError(const GrpcStatus& status, std::string_view server) {
  RpcError error;
  error.details = DecodeErrorDetails(status.details);
  error.from_oxia =
      !error.details.reason.empty() || (status.code >= kFirstLegacyCode && status.code <= kLastLegacyCode);
  // gRPC reports these only as text.
  for (const std::string_view text :
       {"Ssl handshake failed", "peer certificate", "security connector", "secure client"}) {
    error.tls_failure = error.tls_failure || status.message.find(text) != std::string::npos;
  }
  const std::string_view why = status.code == 0 ? "the server ended the call" : std::string_view(status.message);
  error.status = StatusOfRpc(status.code, error.details.reason).With("server", server).With("why", why.substr(0, 300));
  return error;
}

}  // namespace lakestream::oxia
