#pragma once

#include "log/doctor/probes.h"
#include "meta/postgres/postgres_admin.h"
#include "meta/postgres/postgres_survey.h"

namespace lakestream {

std::string_view PostgresRemedy(StatusCode code);

/// Reports the server settings on which durability, failover and latency depend.
void CheckPostgres(const PostgresReport& server, const PostgresOptions& options, Checklist& list);

/// Warns if repacking the index would write much more WAL than other settings need. `table_bytes` stands for the load,
/// since the table of records keeps the size that it had before its largest sweep.
void CheckWalSettings(const PostgresWalSettings& wal, std::int64_t table_bytes, Checklist& list);

/// Whether the server takes writes, and what its next failover will do.
void CheckFailover(const PostgresReport& server, const PostgresOptions& options, Checklist& list);

}  // namespace lakestream
