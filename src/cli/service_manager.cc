#include "cli/service_manager.h"

#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdlib>
#include <string>
#include <system_error>

#include "base/logging.h"

namespace lakestream {
namespace {

/// The protocol of sd_notify(3): one datagram to a path, or to an abstract name that starts with '@'.
Status SendNotification(std::string_view path, std::string_view message) {
  sockaddr_un address{.sun_family = AF_UNIX, .sun_path = {}};
  if (path.size() >= sizeof address.sun_path) return InvalidArgument("the path is too long");
  path.copy(address.sun_path, path.size());
  if (path.starts_with('@')) address.sun_path[0] = '\0';
  const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) return Unavailable(std::generic_category().message(errno));
  const timeval timeout{.tv_sec = 10, .tv_usec = 0};
  setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + path.size());
  const ssize_t sent = sendto(fd, message.data(), message.size(), 0, reinterpret_cast<sockaddr*>(&address), length);
  const int error = errno;
  close(fd);
  return sent >= 0 ? OkStatus() : Unavailable(std::generic_category().message(error));
}

}  // namespace

void IgnoreHangUpUnlessOnTerminal() {
  if (isatty(STDERR_FILENO) == 0) std::signal(SIGHUP, SIG_IGN);
}

void NotifyStarted(std::string_view status) {
  const char* const path = std::getenv("NOTIFY_SOCKET");
  if (path == nullptr || *path == '\0') return;
  const Status sent = SendNotification(path, "READY=1\nSTATUS=" + std::string(status));
  if (!sent.ok()) LogMessage(LogLevel::kWarning, "cannot report the start to systemd", sent.With("socket", path));
}

}  // namespace lakestream
