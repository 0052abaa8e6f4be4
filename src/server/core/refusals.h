#pragma once

#include <string>

#include "lakestream/status.h"

namespace lakestream::server {

/// Adds `error` to `all`, so that one attempt to start reports every mistake. The first error's code is kept.
inline void AddRefusal(Status& all, const Status& error) {
  if (error.ok() || (!all.ok() && all.message().find(error.message()) != std::string_view::npos)) return;
  all = all.ok() ? error : Status(all.code(), std::string(all.message()).append("; also, ").append(error.message()));
}

/// For an address beyond loopback that would admit anyone.
inline Status UnauthenticatedRefusal(const std::string& address) {
  return InvalidArgument(
             "anyone who can reach this address could read and change all data; use a SASL_SSL listener or "
             "ssl.client.auth=required, or pass --allow-unauthenticated (allow.unauthenticated=true)")
      .With("listen", address);
}

}  // namespace lakestream::server
