#pragma once

#include <string_view>

// What a command that runs as a service owes to systemd, or to another supervisor.

namespace lakestream {

/// Certificate hooks and log rotation send SIGHUP to ask for a reload. A process that logs to a terminal still ends
/// with that terminal.
void IgnoreHangUpUnlessOnTerminal();

/// Reports to $NOTIFY_SOCKET, if that is set, that the start has succeeded. `status` is one line for `systemctl
/// status`, which a later call replaces. Thread safety: any thread.
void NotifyStarted(std::string_view status);

}  // namespace lakestream
