#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "log/catalog/mirror_activity.h"
#include "mirror/fetcher.h"
#include "runtime/background.h"

namespace lakestream::mirror {

struct RunOptions {
  Client& source;
  Client* gateway = nullptr;  ///< without one, groups are not copied
  TopicFilter selected;
  bool accept_loss = false;
};

struct TopicProgress {
  std::int64_t partitions = 0;
  std::int64_t stopped = 0;  ///< partitions; at least 1 if the whole topic has a problem
  std::int64_t lag = 0;
  Duration age{};
};

/// `lakestream mirror run`. Its loops are independent, so that a promotion gets its topics while the source is lost.
/// Thread safety: any thread.
class Runner {
 public:
  Runner(Destination here, RunOptions options);

  /// Returns ok when it is cancelled. Fails only at the start, and when the deployment has been restored or moved.
  Task<Status> Run(OpContext context);
  /// Whether Run got past its start, and so may have changed something. Call it only after Run has returned.
  bool started() const { return here_.session != nullptr; }
  std::map<std::string, TopicProgress> progress() const;
  /// Since the groups were last copied without an error.
  Duration groups_age() const { return runtime_.Now() - groups_copied_.load(); }

 private:
  struct Held {
    std::shared_ptr<const StreamMetadata> stream;
    Copies copies;
  };
  using Pass = Task<Status> (Runner::*)(OpContext);

  void Every(Duration interval, const char* failure, Pass pass);
  Task<Status> KeepClaims(OpContext context);
  Task<Status> Discover(OpContext context);
  Task<Status> Adopt(OpContext context, const SourceTopic& topic, const std::set<LogId>& promoting,
                     std::optional<Held>& held);
  Task<void> Release(OpContext context, std::vector<std::string> topics);
  void Report(const std::string& topic, const Status& problem);
  Task<void> ForgetProblems(OpContext context, const SourceView& view);
  void Assign();
  Task<void> FetchFrom(std::string leader);
  Copies Wanting(bool PartitionCopy::Progress::* what) const;
  Task<Status> Resume(OpContext context);
  Task<Status> FollowStarts(OpContext context);
  Task<Status> ReportStalls(OpContext context);
  Task<Status> Audit(OpContext context);
  Task<Status> AwaitConfirmations(OpContext context, BootTime since);
  Task<Status> CopyGroups(OpContext context);
  std::map<std::string, Held> held() const;
  OpContext Briefly(const OpContext& context) const {
    return context.WithDeadline(runtime_.Now() + std::chrono::minutes(1));
  }

  Runtime& runtime_;
  const RunOptions options_;
  AsyncMutex claims_{runtime_};  ///< held to change `here_` or `held_`
  AsyncMutex groups_{runtime_};  ///< held to commit offsets, and to give up claims; taken second
  Destination here_;
  std::atomic<bool> session_spoiled_ = false;  ///< it may have a claim that `held_` lacks
  const std::uint64_t id_ = runtime_.random.Next();
  std::optional<MirrorStalls> reported_;  ///< in this session, if that is certain; guarded by `claims_`
  std::vector<std::string> group_warnings_;
  MonotonicTime next_thorough_copy_;
  MonotonicTime next_alignment_;
  std::atomic<bool> leaders_in_doubt_ = false;
  std::atomic<bool> releasing_ = false;
  std::atomic<MonotonicTime> groups_copied_;

  mutable Mutex mutex_;
  std::map<std::string, Held> held_ LS_GUARDED_BY(mutex_);
  std::map<std::string, Status> problems_ LS_GUARDED_BY(mutex_);
  std::set<std::string> left_alone_ LS_GUARDED_BY(mutex_);  ///< promoted topics that have been logged
  std::map<std::string, std::shared_ptr<const Copies>> by_leader_ LS_GUARDED_BY(mutex_);  ///< each has a FetchFrom
  BackgroundWork work_{runtime_};
};

}  // namespace lakestream::mirror
