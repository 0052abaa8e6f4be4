#pragma once

#include <atomic>
#include <memory>
#include <utility>
#include <vector>

#include "log/upkeep/due_logs.h"
#include "log/upkeep/job_pass.h"
#include "log/upkeep/rounds.h"

namespace lakestream {

/// Maintenance's job of retention. Thread safety: none.
class RetentionJob {
 public:
  /// The references outlive this.
  RetentionJob(Runtime& runtime, MetadataStore& meta, StreamCache& streams, DueLogs& due,
               std::unique_ptr<Retainer> retainer)
      : runtime_(runtime), meta_(meta), streams_(streams), due_(due), retainer_(std::move(retainer)) {}

  /// Visits the logs of the share that have changed or are due, all shards at once. It adds to `round` and `tally`
  /// also if it fails.
  Task<Status> Pass(OpContext context, LogShare share, RetentionRound* round, PassTally* tally);

 private:
  Task<void> RefreshDefault(OpContext context);
  Task<void> SkipIdle(OpContext context, std::vector<NamedLog>* logs);
  Task<Status> UseCurrentConfigs(OpContext context, std::vector<NamedLog>* logs);
  Task<Status> RetainShard(OpContext context, std::vector<NamedLog> logs, RetentionRound* round, PassTally* tally);

  Runtime& runtime_;
  MetadataStore& meta_;
  StreamCache& streams_;
  DueLogs& due_;
  const std::unique_ptr<Retainer> retainer_;
  model::DefaultRetention default_;              ///< as of the start of the running pass
  std::atomic<bool> default_rechecked_ = false;  ///< the previous pass applied a longer one to some logs
};

}  // namespace lakestream
