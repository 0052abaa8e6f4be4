#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "lakestream/status.h"
#include "metrics/listen_address.h"
#include "metrics/scrape.h"
#include "runtime/runtime.h"

namespace lakestream {

class AsioRuntime;

/// What a StatusServer reports. All of it outlives the server; the functions run on its event loop.
struct StatusSources {
  Runtime& runtime;  ///< the deployment's
  const Deployment& deployment;
  const Upkeep* upkeep = nullptr;
  std::function<void(SampleWriter&)> more_metrics = nullptr;
  /// By path, such as "/health". The status code is 200 or 503.
  std::map<std::string, std::function<Task<Status>(OpContext)>> probes = {};
};

/// Serves /metrics and the probes.
class StatusServer {
 public:
  /// Runs on `asio`, so that a response shows that this loop is alive; if that is null, on a loop of its own.
  /// Errors: unavailable.
  static Result<std::unique_ptr<StatusServer>> Start(AsioRuntime* asio, const ListenAddress& address,
                                                     StatusSources sources);
  /// For a standby, which has no deployment yet: it is healthy, but not ready, and has no metrics.
  static Result<std::unique_ptr<StatusServer>> StartForStandby(AsioRuntime& asio, const ListenAddress& address);
  virtual ~StatusServer() = default;

  /// "http://HOST:PORT/metrics", with the port that was chosen if port 0 was asked for.
  virtual std::string url() const = 0;
};

}  // namespace lakestream
