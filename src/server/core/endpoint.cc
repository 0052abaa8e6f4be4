#include "server/core/endpoint.h"

#include <algorithm>
#include <array>
#include <cctype>

#include "base/parse_number.h"

namespace lakestream::server {
namespace {

constexpr std::array<std::string_view, 4> kProtocolNames = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
constexpr std::size_t kMaxHostLength = 253;

bool IsHostCharacter(unsigned char c) {
  return std::isalnum(c) != 0 || std::string_view(".-_:%").find(static_cast<char>(c)) != std::string_view::npos;
}

}  // namespace

std::string_view ProtocolName(SecurityProtocol protocol) { return kProtocolNames[static_cast<std::size_t>(protocol)]; }

std::optional<SecurityProtocol> ParseProtocol(std::string_view name) {
  const auto same = [](unsigned char given, unsigned char known) { return std::toupper(given) == known; };
  for (std::size_t i = 0; i < kProtocolNames.size(); ++i) {
    if (std::ranges::equal(name, kProtocolNames[i], same)) return static_cast<SecurityProtocol>(i);
  }
  return std::nullopt;
}

std::string Endpoint::Address() const {
  return (host.find(':') == std::string::npos ? host : "[" + host + "]") + ":" + std::to_string(port);
}

std::string Endpoint::ToString() const { return std::string(ProtocolName(protocol)) + "://" + Address(); }

Result<Endpoint> ParseEndpoint(std::string_view text, SecurityProtocol default_protocol) {
  Endpoint endpoint;
  endpoint.protocol = default_protocol;
  if (const std::size_t end = text.find("://"); end != std::string_view::npos) {
    const std::optional<SecurityProtocol> protocol = ParseProtocol(text.substr(0, end));
    if (!protocol) return InvalidArgument("must have the protocol PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL");
    endpoint.protocol = *protocol;
    text.remove_prefix(end + 3);
  }
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || colon == 0)
    return InvalidArgument("must be HOST:PORT, such as 127.0.0.1:9092");
  std::string_view host = text.substr(0, colon);
  if (host.size() > 2 && host.front() == '[' && host.back() == ']') {
    host = host.substr(1, host.size() - 2);
  } else if (host.find(':') != std::string_view::npos) {
    return InvalidArgument("must have brackets around an IPv6 address, as in [::1]:9092");
  }
  if (host.size() > kMaxHostLength || !std::ranges::all_of(host, IsHostCharacter)) {
    return InvalidArgument("must have a host name or an IP address before the colon");
  }
  endpoint.host = host;
  endpoint.port = ParseNumber<int>(text.substr(colon + 1)).value_or(-1);
  if (endpoint.port < 0 || endpoint.port > UINT16_MAX) {
    return InvalidArgument("must have a port from 0 to 65535");
  }
  return endpoint;
}

}  // namespace lakestream::server
