#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "meta/postgres/postgres_options.h"
#include "runtime/clock.h"

namespace lakestream {

/// What is wrong with the servers of a URL, as a sentence for each fault.
struct PostgresSurvey {
  std::vector<std::string> extra_primaries;
  std::vector<std::string> dead_hosts;
  std::vector<std::string> old_snapshots;
};

inline constexpr const char* kExtraPrimaryRemedy =
    "stop the other one, and let it return only as a standby; until then, do not restore or upgrade";
inline constexpr const char* kDeadHostRemedy =
    "repair that host, the way to it or the login, or remove it from the URL";
inline constexpr const char* kOldSnapshotRemedy =
    "end that transaction, or drop that slot, so that the tables stop growing";

/// Asks all hosts. Blocks for a few seconds if one is silent, or until `stop_fd` is readable.
PostgresSurvey SurveyPostgresHosts(PostgresOptions options, const Clock& clock, int stop_fd = -1);

struct PostgresWalSettings {
  std::int64_t max_bytes = 0;  ///< max_wal_size
  bool full_pages = false;     ///< a page's first change after a checkpoint logs all of it
  bool compressed = false;
};

/// Blocks.
Result<PostgresWalSettings> ReadPostgresWalSettings(const PostgresOptions& options, const Clock& clock);

/// Lets the calls with these options share one choice of server, and the addresses that they have resolved.
void ShareServerChoice(PostgresOptions& options);

}  // namespace lakestream
