#pragma once

#include <string>

#include "server/core/holder_probe.h"

namespace lakestream {

/// Whether the event loop of the gateway at HOST:PORT responds within two seconds. A connection alone proves nothing,
/// because the kernel or a proxy accepts it for a gateway that is frozen or gone. Without TLS the gateway must respond
/// to ApiVersions, and with TLS it must send an alert for an empty ClientHello. Blocks.
bool GatewayResponds(const std::string& address, bool tls);

/// The same for a gateway that can confirm that it is the holder which the probe names. Returns its response, which
/// is empty unless it does.
std::string ProbeHolder(const std::string& address, const server::HolderProbe& probe);

}  // namespace lakestream
