#pragma once

#include <map>
#include <string>
#include <vector>

#include "cli/common_options.h"
#include "server/core/endpoint.h"

namespace lakestream {

class Environment;

struct ServeOptions {
  CommonOptions common;
  std::vector<server::Endpoint> listen;     ///< at least one
  std::vector<server::Endpoint> advertise;  ///< none, or one for each listener; port 0 stands for the listener's
  std::map<std::string, std::string> settings;
  bool allow_unauthenticated = false;
  bool no_maintenance = false;
};

/// Runs the Kafka gateway until SIGINT or SIGTERM.
int RunServe(Environment& outer, const ServeOptions& options);

}  // namespace lakestream
