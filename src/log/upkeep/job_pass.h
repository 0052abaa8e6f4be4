// What the passes of maintenance's jobs have in common.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "log/catalog/stream_lister.h"
#include "log/upkeep/job_loop.h"
#include "log/upkeep/log_groups.h"

namespace lakestream {

inline constexpr Duration kJobShardTimeout = std::chrono::seconds(5);

/// What a pass shows about the health of this process. Damaged data fails in every process, so it does not count.
struct PassTally {
  std::int64_t succeeded = 0;
  std::int64_t failed = 0;

  void NoteStatus(const Status& status) { failed += !status.ok() && status.code() != StatusCode::kCorrupt ? 1 : 0; }
};

/// The group of logs that starts at index `from`.
std::vector<NamedLog> GroupAt(const std::vector<NamedLog>& logs, std::size_t from);

template <class Outcome>
void EraseLogsOf(const std::vector<Outcome>& outcomes, std::vector<NamedLog>* logs) {
  std::set<LogId> done;
  for (const Outcome& outcome : outcomes) done.insert(outcome.log);
  std::erase_if(*logs, [&done](const NamedLog& log) { return done.contains(log.log()); });
}

/// Logs the summary of a pass. `did`: key=value pairs.
void LogPass(bool did_something, const JobLoop& job, Duration took, const std::string& did);
Status WithLog(const Status& status, const NamedLog& log);
DamagedStreamSink WarnOfDamage(const JobLoop& job);

}  // namespace lakestream
