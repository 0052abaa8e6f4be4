#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/time.h"

namespace lakestream {

/// Resolves host names in the background, and keeps the last addresses of each while its name server fails.
/// Thread safety: any thread.
class HostAddresses {
 public:
  struct Answer {
    std::vector<std::string> addresses;  ///< numeric; empty until a lookup has succeeded
    bool pending = false;                ///< a lookup is running
    std::string error;                   ///< of the last lookup
  };

  /// A name is looked up again when it is used, at most once per `refresh_interval`.
  explicit HostAddresses(Duration refresh_interval);

  /// Blocks only if the addresses are missing or old, and then for at most 100 ms of each lookup.
  Answer Find(const std::string& host);

 private:
  struct State;

  const Duration refresh_interval_;
  const std::shared_ptr<State> state_;  ///< shared with the lookups, which cannot be interrupted
};

}  // namespace lakestream
