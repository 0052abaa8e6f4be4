#include "meta/oxia/oxia_url.h"

#include <algorithm>

#include "base/parse_number.h"
#include "base/try.h"
#include "meta/oxia/oxia_metadata_store.h"

namespace lakestream {
namespace oxia {

bool IsOxiaName(std::string_view name) {
  const auto alphanumeric = [](char c) { return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z'); };
  return !name.empty() && name.size() <= 255 && alphanumeric(name.front()) && name.find("..") == name.npos &&
         std::ranges::all_of(name, [&](char c) { return alphanumeric(c) || c == '_' || c == '.' || c == '-'; });
}

static bool IsBracketedIpv6(std::string_view host) {
  return host.size() > 3 && host.front() == '[' && host.back() == ']' &&
         host.find_first_not_of("0123456789abcdefABCDEF:.", 1) == host.size() - 1;
}

Result<std::string> ParseOxiaServer(std::string_view server) {
  std::string_view host = server;
  int port = 6648;
  if (const std::size_t colon = server.rfind(':'); colon != server.npos && !server.ends_with(']')) {
    host = server.substr(0, colon);
    port = ParseNumber<int>(server.substr(colon + 1)).value_or(0);
    if (port < 1 || port > 65535) {
      return InvalidArgument("Oxia port must be from 1 to 65535").With("server", server);
    }
  }
  if (!IsOxiaName(host) && !IsBracketedIpv6(host)) return InvalidArgument("invalid Oxia host").With("server", server);
  return std::string(host) + ":" + std::to_string(port);
}

}  // namespace oxia

Result<OxiaOptions> ParseOxiaUrl(std::string_view url) {
  constexpr std::string_view kScheme = "oxia://";
  // The URL is left out of this message, because user information or parameters could hold a secret.
  if (!url.starts_with(kScheme) || url.find_first_of("@?#") != url.npos) {
    return InvalidArgument("Oxia URL must be oxia://HOST[:PORT][,HOST[:PORT]...][/NAMESPACE]");
  }
  url.remove_prefix(kScheme.size());
  OxiaOptions options;
  const std::size_t slash = url.find('/');
  if (slash != url.npos && slash + 1 < url.size()) options.name_space = url.substr(slash + 1);
  if (!oxia::IsOxiaName(options.name_space)) {
    return InvalidArgument("Oxia namespace must consist of letters, digits, '_', '.' and '-'")
        .With("namespace", options.name_space);
  }
  for (std::string_view rest = url.substr(0, slash);;) {
    const std::size_t comma = rest.find(',');
    LS_ASSIGN(std::string server, oxia::ParseOxiaServer(rest.substr(0, comma)));
    options.servers.push_back(std::move(server));
    if (comma == rest.npos) return options;
    rest.remove_prefix(comma + 1);
  }
}

}  // namespace lakestream
