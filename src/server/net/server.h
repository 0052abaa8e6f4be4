#pragma once

#include <functional>
#include <memory>
#include <string_view>
#include <vector>

#include "lakestream/status.h"
#include "lakestream/task.h"
#include "runtime/runtime.h"
#include "server/core/connections.h"
#include "server/net/transport.h"

namespace lakestream::server {

class Limits;
class MetricSink;
class Router;
class Settings;

/// Accepts connections on the gateway's listeners and keeps them within their limits.
class Server final : public Connections {
 public:
  /// `limits` and `router` outlive this.
  Server(Runtime& runtime, Settings& settings, Limits& limits, Router& router,
         std::vector<std::unique_ptr<Listener>> listeners);
  ~Server() override;

  /// Loads the TLS files. Blocks. Errors: invalid_argument.
  Status Prepare();
  /// A transport as the listener with this index gives its clients. Null if out of memory.
  std::unique_ptr<Transport> Wrap(std::size_t listener, int fd) const;
  /// See ConnectionEnvironment::on_probe. Call it before Start.
  void AnswerProbes(std::function<std::string_view(std::string_view)> on_probe);
  /// Closes all connections, and from then on answers only probes; or ends that. Requires: AnswerProbes.
  void TurnClientsAway(bool away);
  void Start();
  /// Closes each connection after its running requests. New ones are still accepted.
  void DrainConnections();
  bool HasConnections() const;
  void StopAccepting();
  /// Lets running requests finish and sends their responses, until the context's deadline; then closes all connections
  /// and waits for the handlers. Required before destruction.
  Task<void> Stop(OpContext context);
  void Collect(MetricSink& sink) const;

  bool IsOpen(std::uint64_t id) const override;
  void Revoke(std::uint64_t id) override;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace lakestream::server
