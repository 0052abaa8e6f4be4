#pragma once

#include <atomic>
#include <limits>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "meta/oxia/notification_stream.h"
#include "meta/oxia/shard_session.h"

namespace lakestream::oxia {

/// A call to a shard's leader that is safe to repeat.
struct Query {
  std::string_view method;
  std::string request;
  /// A range query is cut off once it has more items than this, or 4 MiB.
  std::optional<std::size_t> max_items = std::nullopt;
};

struct Reply {
  std::vector<std::string> messages;
  bool cut_off = false;
  BootTime sent_at;
};

/// The connection to one Oxia namespace: routes calls to shard leaders and keeps streams and sessions alive. Its
/// background work runs on the network thread, not on the executor. Thread safety: any thread.
class Client {
 public:
  Client(Runtime& runtime, OxiaOptions options);
  ~Client() { Stop(); }

  /// Must succeed before any other call except Stop.
  Task<Status> Connect(OpContext context);
  /// Fails the calls in progress, ends the sessions locally and joins the network thread.
  void Stop();

  Runtime& runtime() const { return runtime_; }
  ChangeHints& hints() { return hints_; }
  /// Takes only a leaf mutex.
  std::shared_ptr<const ShardMap> map() const;
  /// The shards that hold the records of a shard that was split; empty for any other.
  std::vector<ShardId> SuccessorsOf(ShardId shard);

  /// See OxiaMetadataStore.
  bool LooksReplicated();
  Status Divergence();

  /// Whether the user of this client writes. If not, the client changes no record on its own either.
  bool is_writer() const { return is_writer_; }
  void NoteWriter() { is_writer_ = true; }

  /// Runs the query on a recently confirmed leader, and retries across leader changes.
  /// Errors: unavailable (also if the shard was split), and those of RpcError.
  Task<Result<Reply>> Run(OpContext context, ShardId shard, Query query);
  /// Runs a ReadRequest of `count` gets.
  Task<Result<std::vector<MaybeRecord>>> Read(OpContext context, ShardId shard, std::string request, std::size_t count);
  /// Sets the result of every write. Requires: the group is not empty.
  Task<void> Write(OpContext context, ShardId shard, std::shared_ptr<WriteGroup> group);
  /// Commits an empty write behind all earlier writes on the shard's stream.
  Task<Status> Sync(OpContext context, ShardId shard);
  /// See MetadataStore::Barrier.
  Task<Status> Barrier(OpContext context, ShardId shard);
  /// Sends heartbeats for a session until `liveness` ends.
  void KeepAlive(const std::shared_ptr<SessionLiveness>& liveness, ShardId shard, std::int64_t id, Duration timeout,
                 BootTime created_at);

 private:
  struct Shard {
    Shard(Client& client, ShardId id);
    void Close(const Status& why);

    ShardWriter writer;
    NotificationStream notifications;
    std::list<ShardSession> sessions;
    /// The current run of queries that failed or stalled.
    std::optional<MonotonicTime> failing_since;
    MonotonicTime failed_at;
  };
  struct Attempt;

  void Tick() LS_REQUIRES(mutex_);
  void SetShards(std::shared_ptr<const ShardMap> map) LS_REQUIRES(mutex_);
  Result<Shard*> Find(ShardId shard) LS_REQUIRES(mutex_);
  /// Notes a failed or stalled query. True if they have been failing for failover_timeout.
  bool NoteFailure(Shard& shard) LS_REQUIRES(mutex_);

  /// False if the leader has to be confirmed first.
  Result<bool> StartAttempt(ShardId id, const Query& query, BootTime called_at, Attempt& attempt);
  /// Whether a query should go on after Sync failed with this status.
  bool RetrySync(ShardId id, const Status& status);
  bool KeepWaiting(ShardId id, Attempt& attempt);
  /// Nothing if the query should be retried.
  std::optional<Result<Reply>> FinishAttempt(ShardId id, Attempt& attempt);
  /// The status of a call that ran out of time, with the shard's last error.
  Status TimedOut(const OpContext& context, const Status& last_error) const;

  Runtime& runtime_;
  const OxiaOptions options_;
  ChangeHints hints_;
  Event opened_;
  std::atomic<bool> is_writer_{false};

  mutable Mutex map_mutex_;
  std::shared_ptr<const ShardMap> map_ LS_GUARDED_BY(map_mutex_);

  Mutex mutex_;
  std::unique_ptr<GrpcTransport> transport_;
  std::optional<ShardDirectory> directory_ LS_GUARDED_BY(mutex_);
  std::map<ShardId, Shard> shards_ LS_GUARDED_BY(mutex_);
  std::map<ShardId, ShardMap::Shard> split_ LS_GUARDED_BY(mutex_);
  Status rejection_ LS_GUARDED_BY(mutex_);
  bool stopped_ LS_GUARDED_BY(mutex_) = false;
};

}  // namespace lakestream::oxia
