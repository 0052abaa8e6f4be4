#pragma once

#include <string>

namespace lakestream {

/// Whether the event loop of the gateway at HOST:PORT responds within two seconds. A connection alone proves nothing,
/// because the kernel or a proxy accepts it for a gateway that is frozen or gone. Without TLS the gateway must respond
/// to ApiVersions, and with TLS it must send an alert for an empty ClientHello. Blocks.
bool GatewayResponds(const std::string& address, bool tls);

}  // namespace lakestream
