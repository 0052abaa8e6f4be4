#pragma once

#include <map>
#include <memory>
#include <optional>
#include <vector>

#include "log/log_cleaner.h"
#include "log/upkeep/due_logs.h"
#include "model/cleaning_defaults.h"
#include "model/job_schedule.h"

namespace lakestream {

/// The rules of the stream, with the deployment's current defaults. Errors: the store's.
Task<Result<std::optional<model::CleaningRules>>> ReadCleaningRules(MetadataStore& meta, OpContext context,
                                                                    StreamCache::StreamPtr stream);

/// Refuses once the stream is dropped, has turned compaction by key off, or keeps records or tombstones longer than
/// `applied` does. `meta` and `streams` outlive the result.
CleaningConsent ConsentOfStream(MetadataStore& meta, StreamCache& streams, const StreamCache::StreamPtr& stream,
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
  Task<Status> NoticeNewDefaults(OpContext context, const std::vector<StreamCache::StreamPtr>* streams);

  Runtime& runtime_;
  MetadataStore& meta_;
  StreamCache& streams_;
  const std::unique_ptr<LogCleaner> cleaner_;
  DueLogs due_;
  model::CleaningDefaults defaults_;         ///< as of the last pass
  std::map<LogId, MonotonicTime> retry_at_;  ///< of logs whose last pass failed
  /// A failed pass may have left its claim, which keeps other processes from the log until the session ends.
  bool may_hold_claims_ = false;
  bool warned_of_old_gateway_ = false;
};

}  // namespace lakestream
