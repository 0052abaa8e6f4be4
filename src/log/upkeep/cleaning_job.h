#pragma once

#include <map>
#include <memory>

#include "log/log_cleaner.h"
#include "log/upkeep/due_logs.h"
#include "model/job_schedule.h"

namespace lakestream {

/// Refuses once the stream is dropped, has turned compaction by key off, or keeps records or tombstones longer than
/// `applied` does. `streams` outlives the result.
CleaningConsent ConsentOfStream(StreamCache& streams, const StreamCache::StreamPtr& stream,
                                const model::CleaningRules& applied);

/// Maintenance's job of compaction by key. Thread safety: none.
class CleaningJob {
 public:
  /// The references outlive this.
  CleaningJob(Runtime& runtime, MetadataStore& meta, StreamCache& streams, std::unique_ptr<LogCleaner> cleaner,
              Duration every);

  /// Visits the logs of the share that have changed or are due, one at a time.
  Task<Result<model::PassEnd>> Pass(OpContext context, LogShare share);
  Task<Status> Stop(OpContext context) { return cleaner_->Stop(std::move(context)); }

 private:
  /// Fails only if the stream cannot be looked up or the log's shard does not respond.
  Task<Status> Visit(OpContext context, NamedLog log);

  Runtime& runtime_;
  MetadataStore& meta_;
  StreamCache& streams_;
  const std::unique_ptr<LogCleaner> cleaner_;
  DueLogs due_;
  std::map<LogId, MonotonicTime> retry_at_;  ///< of logs whose last pass failed
  /// Such a log may still have this process's claim, which stops the passes of others. So it is visited again even if
  /// it has left the share.
  std::map<LogId, NamedLog> failed_;
  bool warned_of_old_gateway_ = false;
};

}  // namespace lakestream
