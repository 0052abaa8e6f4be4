#include "server/net/member_probe.h"

#include <netdb.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <set>
#include <utility>

#include "runtime/posix/posix.h"
#include "server/core/holder_probe.h"

namespace lakestream::server {
namespace {

constexpr Duration kMemberProbeTimeout = std::chrono::seconds(2);
constexpr int kMemberProbeTickMs = 50;
constexpr std::size_t kMaxProbeSockets = 256;

/// One address of one endpoint.
struct ProbeSocket {
  std::size_t endpoint = 0;
  UniqueFd fd;  ///< closed once it has its result
  bool sent = false;
};

UniqueFd BeginProbeConnection(const std::string& address, std::int32_t port) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  if (getaddrinfo(address.c_str(), std::to_string(port).c_str(), &hints, &found) != 0) return {};
  UniqueFd fd(socket(found->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (fd.valid() && connect(fd.get(), found->ai_addr, found->ai_addrlen) != 0 && errno != EINPROGRESS) fd = UniqueFd();
  freeaddrinfo(found);
  return fd;
}

void AdvanceProbe(ProbeSocket& socket, std::string_view probe, ProbeResult& result) {
  if (!std::exchange(socket.sent, true)) {
    const bool sent = send(socket.fd.get(), probe.data(), probe.size(), MSG_NOSIGNAL) > 0;
    result.connected = result.connected || sent;
    if (sent) return;
  } else {
    std::array<char, 16> response{};
    const ssize_t count = recv(socket.fd.get(), response.data(), response.size(), 0);
    if (count > 0) result.response.assign(response.data(), static_cast<std::size_t>(count));
  }
  socket.fd = UniqueFd();
}

}  // namespace

std::string MemberProbe(std::string_view deployment_id) {
  return std::string(kProbePrefix).append("m").append(deployment_id).append("\n");
}

std::vector<ProbeResult> ProbeGateways(const Clock& clock, HostAddresses& names, const std::vector<Endpoint>& endpoints,
                                       std::string_view probe) {
  const MonotonicTime deadline = clock.Monotonic() + kMemberProbeTimeout;
  std::vector<ProbeResult> results(endpoints.size());
  std::vector<ProbeSocket> sockets;
  std::set<std::size_t> unresolved;
  for (std::size_t i = 0; i < endpoints.size(); ++i) unresolved.insert(i);
  while (clock.Monotonic() < deadline) {
    std::erase_if(unresolved, [&](std::size_t i) {
      if (clock.Monotonic() >= deadline) return true;
      const HostAddresses::Answer answer = names.Find(endpoints[i].host);
      for (const std::string& address : answer.addresses) {
        if (sockets.size() < kMaxProbeSockets) sockets.push_back({i, BeginProbeConnection(address, endpoints[i].port)});
      }
      return !answer.addresses.empty() || !answer.pending;
    });
    std::erase_if(sockets,
                  [&](const ProbeSocket& one) { return !one.fd.valid() || !results[one.endpoint].response.empty(); });
    if (sockets.empty() && unresolved.empty()) break;
    std::vector<pollfd> watched;
    watched.reserve(sockets.size());
    for (const ProbeSocket& one : sockets) {
      watched.push_back({one.fd.get(), static_cast<decltype(pollfd::events)>(one.sent ? POLLIN : POLLOUT), 0});
    }
    poll(watched.data(), watched.size(), kMemberProbeTickMs);
    for (std::size_t i = 0; i < sockets.size(); ++i) {
      if (watched[i].revents != 0) AdvanceProbe(sockets[i], probe, results[sockets[i].endpoint]);
    }
  }
  return results;
}

}  // namespace lakestream::server
