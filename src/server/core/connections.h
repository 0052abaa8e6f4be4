#pragma once

#include <cstdint>

namespace lakestream::server {

/// The gateway's client connections, by ClientSession::connection_id. Thread safety: any thread.
class Connections {
 public:
  virtual ~Connections() = default;
  virtual bool IsOpen(std::uint64_t id) const = 0;
  /// Closes the connection at once, if it is open, and drops its unsent responses.
  virtual void Revoke(std::uint64_t id) = 0;
};

}  // namespace lakestream::server
