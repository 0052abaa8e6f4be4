#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "log/deployment/deployment.h"

namespace lakestream {

struct SalvageReport {
  std::map<std::string, std::int64_t> records;  ///< by the stream that they were appended to
  std::int64_t duplicates = 0;                  ///< repeated batches of idempotent producers, which were dropped
  std::int64_t damaged = 0;                     ///< objects and entries that could not be read
  std::vector<std::string> holds;               ///< of the restores that are now salvaged
  bool past_grace = false;                      ///< the backup was so old that newer objects may have been deleted
};

/// Appends what was written between a restored backup and its restore to new streams, at least once and at new offsets
/// (docs/adr/0057-automatic-backups.md). That includes records that were never acknowledged. Errors: not_found (no
/// restore awaits it); indeterminate (interrupted; the next call continues).
Task<Result<SalvageReport>> Salvage(Runtime& runtime, Deployment& deployment, OpContext context);

}  // namespace lakestream
