#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/time.h"
#include "lakestream/status.h"

namespace lakestream {

namespace postgres {
class ServerLink;
}

using PostgresSecrets = std::map<std::string, std::string>;

struct PostgresOptions {
  std::string url;       ///< for libpq: without passwords and without `schema`
  std::string location;  ///< the part of the URL after "://" that identifies the store
  std::string schema = "lakestream";
  PostgresSecrets secrets;  ///< by libpq's parameter names
  bool create = false;      ///< create the schema if there is none
  bool read_only = false;   ///< leave expired sessions to other clients
  bool synchronous_failover = false;
  /// Prefixes of the keys that may still be written after commits were lost, because they assign no offsets.
  std::vector<std::string> coordination_prefixes;
  Duration request_timeout = std::chrono::seconds(10);
  /// Connections that share it use one server. Without it, each makes a choice of its own.
  std::shared_ptr<postgres::ServerLink> link;
};

bool IsPostgresUrl(std::string_view url);

/// Removes the passwords from a URL of any scheme and returns them, decoded. It also accepts a password whose special
/// characters are not escaped, so that no part of one is left behind.
PostgresSecrets TakeUrlSecrets(std::string& url);

/// Parses libpq's URL, with the additional parameter `schema`. libpq checks the other parameters when it connects.
/// Errors: invalid_argument.
Result<PostgresOptions> ParsePostgresUrl(std::string_view url);

}  // namespace lakestream
