#pragma once

#include <string>

namespace lakestream {

/// Whether the event loop of the gateway at HOST:PORT responds within two seconds. A connection alone proves nothing,
/// because the kernel accepts it for a frozen process. Without TLS the gateway must respond to ApiVersions; with TLS it
/// must close a connection that was shut down. Blocks.
bool GatewayResponds(const std::string& address, bool tls);

}  // namespace lakestream
